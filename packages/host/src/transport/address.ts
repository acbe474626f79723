import { HostError } from "../base/host-error.ts";

const ADDRESS = /^(\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9._-]+):\d{1,5}$/;

/** Throws HostError if the text is not a member's address. */
export function checkAddress(text: string): void {
  if (ADDRESS.test(text)) return;
  throw new HostError("option_invalid", `${text} is not an address: write host:port, such as example.com:443`);
}
