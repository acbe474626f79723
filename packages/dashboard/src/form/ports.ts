/** Reads a port in a question. Unlike in a rule, a number alone is harmless there. Pure. */
import { readPortList, readPorts } from "@arctic/core/access";
import type { Reading } from "@arctic/core/readers";

const isNumbers = (text: string): boolean => /^\d[\d\s,-]*$/.test(text);

/** A number stands for TCP. */
export function readOnePort(given: unknown): Reading<string> {
  const text = String(given);
  const port = readPorts(isNumbers(text) ? `tcp/${text}` : text);
  const needsPort = port.ok && /^(tcp|udp)$|-/.test(port.value);
  return needsPort ? { ok: false, problem: "is not a single port. Enter one, such as tcp/443" } : port;
}

/** A number stands for both TCP and UDP. The result is `undefined` for all ports. */
export function readSearchedPorts(given: unknown): Reading<string[] | undefined> {
  const text = String(given);
  return readPortList(isNumbers(text) ? `tcp/${text},udp/${text}` : text);
}
