/**
 * Keeps the kernel from giving Arctic's own ports to other programs as ephemeral ports. Packets from these ports are
 * exempt from capture, and Arctic does not always listen on all of them. A program that got such a port would send to
 * another site unencrypted.
 */

interface PortRange {
  first: number;
  last: number;
}

/**
 * Adds ports to a value of `ip_local_reserved_ports`. The result has the form in which the kernel prints it: sorted,
 * with adjacent ports joined into ranges.
 */
export function withReservedPorts(reserved: string, ports: readonly number[]): string {
  const ranges = [...parseRanges(reserved), ...ports.map((port) => ({ first: port, last: port }))];
  const joined: PortRange[] = [];
  for (const range of ranges.sort((a, b) => a.first - b.first)) {
    const previous = joined.at(-1);
    if (previous !== undefined && range.first <= previous.last + 1) previous.last = Math.max(previous.last, range.last);
    else joined.push(range);
  }
  return joined.map(({ first, last }) => (first === last ? `${first}` : `${first}-${last}`)).join(",");
}

function parseRanges(text: string): PortRange[] {
  if (text === "") return [];
  return text.split(",").map((part) => {
    const [first, last = first] = part.split("-");
    return { first: Number(first), last: Number(last) };
  });
}
