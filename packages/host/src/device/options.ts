/** Checks the options of a program that TypeScript has not checked, for example because they come from the environment. */
import { HostError, type Terms } from "../base/host-error.ts";
import { checkAddress } from "../transport/address.ts";
import type { HostOptions } from "./contract.ts";
import { warnerOf } from "./warnings.ts";

type Given = Readonly<Record<string, unknown>>;

/** What an option must be: a test, and the same in words. */
type OptionCheck = readonly [isValid: (value: unknown) => boolean, wanted: string];

const isText = (value: unknown): value is string => typeof value === "string";
const isObject = (value: unknown): value is Given => typeof value === "object" && value !== null;
const hasMethod = (value: unknown, name: string): boolean => isObject(value) && typeof value[name] === "function";
const isPort = (value: unknown): boolean =>
  !isObject(value) && /^\d{1,5}$/.test(String(value)) && Number(value) <= 65_535;

const HOST_RULES: Readonly<Record<keyof HostOptions, OptionCheck>> = {
  store: [(value) => isText(value) || hasMethod(value, "read"), "a name or a Backend"],
  invite: [isText, "the text that invite() returned"],
  listen: [
    (value) => value === true || isPort(value) || (isObject(value) && !Array.isArray(value)),
    "a port, host:port, or { port, host, server, address }",
  ],
  name: [isText, "a text"],
  connection: [(value) => isText(value) || hasMethod(value, "addEventListener"), "an address or an open connection"],
  onWarning: [(value) => typeof value === "function", "a function"],
};

const LISTEN_RULES: Readonly<Record<string, OptionCheck>> = {
  port: [isPort, "a number from 0 to 65535"],
  host: [isText, "a local IP address"],
  server: [(value) => hasMethod(value, "address"), "an HTTP server, such as the result of app.listen()"],
  address: [isText, "host:port, or a ws:// or wss:// URL"],
};

/** `port`, `:port` or `host:port`; an IPv6 host in brackets. */
const LISTEN_TEXT = /^(?:(?:\[(.+)\]|([^:/]*)):)?(\d+)$/;

/**
 * Returns the options without the absent values, and with a text in `listen` parsed. Throws HostError for a wrong value.
 * Unknown names only cause a warning, because a program may pass its whole configuration.
 * @param schemas the library's option that holds its schemas. It is empty by default
 * @param others the further options that the library checks itself
 */
export function checkedOptions<Options extends HostOptions<unknown>>(
  given: Options,
  terms: Terms,
  schemas: keyof Options & string,
  others: readonly string[] = [],
): Options {
  if (!isObject(given)) throw new HostError("option_invalid", "pass an object of options");
  if (!isObject(given[schemas] ?? {})) throw new HostError("option_invalid", `${schemas}: pass an object`);
  const unknown: string[] = [];
  // The options may also be inherited, or be getters of a class.
  const inherited = Object.fromEntries(
    [...Object.keys(HOST_RULES), schemas, ...others].map((name) => [name, (given as Given)[name]]),
  );
  const parsed: Given = { ...(given as object), ...inherited, listen: parsedListen(given.listen) };
  const options = checked(parsed, HOST_RULES, [schemas, ...others], "", unknown);
  options[schemas] ??= {};
  if (isObject(options.listen)) {
    const listen = checked(options.listen, LISTEN_RULES, [], "listen.", unknown);
    if (isText(listen.address)) checkAddress(listen.address, "listen.address");
    options.listen = listen;
  }
  if (isText(options.connection)) checkAddress(options.connection, "connection");
  if (unknown.length > 0) {
    const message = `unknown options have no effect, so correct or remove them: ${unknown.join(", ")}`;
    warnerOf(terms, (options as HostOptions).onWarning)({ code: "option_unknown", message });
  }
  return options as Options;
}

/** Checks the options of one object, and adds the unknown names to `unknown`. */
function checked(
  given: Given,
  rules: Readonly<Record<string, OptionCheck>>,
  others: readonly string[],
  prefix: string,
  unknown: string[],
): Record<string, unknown> {
  const known = [...Object.keys(rules), ...others];
  for (const name of Object.keys(given)) {
    if (known.includes(name) || given[name] === undefined) continue;
    const meant = known.find((other) => given[other] === undefined && isOneEditApart(name.toLowerCase(), other));
    unknown.push(meant === undefined ? prefix + name : `${prefix}${name} (write ${prefix}${meant})`);
  }
  const options: Record<string, unknown> = Object.fromEntries(others.map((name) => [name, given[name]]));
  for (const [name, [isValid, wanted]] of Object.entries(rules)) {
    const value = given[name];
    // An expression such as `isServer && 7946` yields false.
    if (value === undefined || value === null || value === false) continue;
    if (!isValid(value)) throw new HostError("option_invalid", `${prefix}${name}: pass ${wanted}`);
    options[name] = value;
  }
  return options;
}

function parsedListen(value: unknown): unknown {
  if (!isText(value)) return value;
  // An environment variable may be set but empty.
  if (value.trim() === "") return undefined;
  const [, ipv6, host = ipv6, port] = LISTEN_TEXT.exec(value.trim()) ?? [];
  return port === undefined ? value : { port: Number(port), host: host || undefined };
}

/** True if at most one letter is added, missing, changed, or swapped with the next letter. */
function isOneEditApart(typed: string, option: string): boolean {
  const name = option.toLowerCase();
  let at = 0;
  while (at < name.length && typed[at] === name[at]) at += 1;
  const isRestSame = (inTyped: number, inName: number) => typed.slice(at + inTyped) === name.slice(at + inName);
  const isSwapped = typed[at] === name[at + 1] && typed[at + 1] === name[at] && isRestSame(2, 2);
  return isRestSame(1, 0) || isRestSame(0, 1) || isRestSame(1, 1) || isSwapped;
}
