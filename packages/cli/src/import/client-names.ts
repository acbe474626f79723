/**
 * Finds the clients' names in the comments of a WireGuard server's file. A comment counts only if it is clear whose it is,
 * because an operator who deletes "anna" must lock out Anna. Pure.
 */

/** The numbers of a section's heading and of its last setting. */
export interface PeerLines {
  readonly isPeer: boolean;
  readonly first: number;
  readonly last: number;
}

/** The comments between two sections, or below the last one. */
interface Gap {
  /** Separated by empty lines. */
  readonly blocks: readonly (readonly string[])[];
  /** Whether the first block begins directly below a section, and whether the last block ends directly above one. */
  readonly touchesPrevious: boolean;
  readonly touchesNext: boolean;
}

/** How PiVPN, Nyr's script and wg-easy write a name. They always write it above the client. */
const OPENINGS = [/^begin (.+)/i, /^begin_peer (.+)/i, /^client: (.+) \([\w-]+\)$/i];
/** How angristan's script writes a name. People write it that way too, above or below the client. */
const CLIENT_HEADING = /^client:? (.+)/i;
/** How wireguard-ui and several exporters write a name. */
const NAME_FIELD = /^(?:friendly_)?name ?[:=](.+)/i;
/** The end of a client, or a line of a client that is commented out. The comments before it belong to that client. */
const OTHER_CLIENT = /^(end |end_peer |\[peer\]|(publickey|presharedkey|allowedips) ?=)/i;

const MAX_COMMENT_CHARS = 200;

/** Returns the name of each peer, in the order of the file. */
export function labelsIn(lines: readonly string[], sections: readonly PeerLines[]): (string | undefined)[] {
  const gapBelow = (at: number): Gap =>
    gapOf(lines.slice(sections[at]?.last ?? 0, (sections[at + 1]?.first ?? lines.length + 1) - 1));
  const peers = sections.flatMap(({ isPeer, first, last }, at) =>
    isPeer ? { above: gapBelow(at - 1), inside: lines.slice(first - 1, last).map(commentIn), below: gapBelow(at) } : [],
  );
  const hasText = (block: readonly string[] | undefined): boolean => labelFrom(block ?? []) !== undefined;
  const isAbove = ({ above }: (typeof peers)[number]) => above.blocks.some(hasText);
  const isBelow = ({ below }: (typeof peers)[number]) => below.touchesPrevious && hasText(below.blocks[0]);
  const [first] = peers;
  const last = peers.at(-1);
  // A comment between two peers could be either's, unless the file's first and last peer show on which side names stand.
  const areAllAbove = last !== undefined && !isBelow(last) && peers.every(isAbove);
  const areAllBelow = first !== undefined && !(first.above.touchesNext && isAbove(first)) && peers.every(isBelow);
  return peers.map(({ above, inside, below }) => {
    const opening = labelFrom(above.blocks.flat().reverse(), OPENINGS);
    const nearest = above.blocks.at(-1) ?? [];
    const isSetOff = above.touchesNext && (above.blocks.length > 1 || !above.touchesPrevious);
    const detached = above.blocks.slice(above.touchesPrevious && !areAllAbove ? 1 : 0).flat();
    const own = [
      ...(isSetOff || areAllAbove ? nearest : []),
      ...inside,
      ...(areAllBelow ? (below.blocks[0] ?? []) : []),
    ];
    const isField = areAllAbove || isSetOff;
    return (
      (areAllBelow ? undefined : opening) ??
      labelFrom([...inside, ...(isField ? detached.reverse() : []), ...own], [NAME_FIELD, CLIENT_HEADING]) ??
      labelFrom(own)
    );
  });
}

function commentIn(line: string): string {
  const [, ...after] = line.split("#");
  return after.join(" ").slice(0, MAX_COMMENT_CHARS).replace(/\s+/g, " ").trim();
}

function gapOf(lines: readonly string[]): Gap {
  const end = lines.findLastIndex((line) => OTHER_CLIENT.test(commentIn(line)));
  const own = lines.slice(end + 1);
  const blocks: string[][] = [[]];
  for (const line of own) {
    if (line === "") blocks.push([]);
    else blocks.at(-1)?.push(commentIn(line));
  }
  return {
    blocks: blocks.filter((block) => block.length > 0),
    touchesPrevious: end < 0 && (own[0] ?? "") !== "",
    touchesNext: (own.at(-1) ?? "") !== "",
  };
}

/**
 * Without patterns, returns the first comment that is plain text. People keep a client's private key in a comment, and a
 * name is public, so a comment with a key is never a name.
 */
function labelFrom(all: readonly string[], patterns?: readonly RegExp[]): string | undefined {
  const comments = all.filter((comment) => !/[\w+/]{42}/.test(comment));
  if (patterns !== undefined)
    return patterns.flatMap((pattern) => comments.flatMap((one) => pattern.exec(one)?.[1]?.trim() ?? [])).find(Boolean);
  const named = labelFrom(comments, [...OPENINGS, CLIENT_HEADING, NAME_FIELD]);
  const [plain] = comments.filter((one) => /\p{L}/u.test(one) && !/\w ?= ?\w/.test(one));
  // A block that begins with a field, such as "Notes:" or "ID: 7", has no name in its other lines.
  return named ?? (plain === undefined || /^[\w ]{1,16}:( |$)/.test(plain) ? undefined : plain);
}
