/** The benchmark's addresses. The branches in one process share a public address, as behind carrier-grade NAT. */

export const HUB = {
  address: "10.70.0.2",
  lan: "10.71.0.0/24",
  server: "10.71.0.2",
  echoPort: 9700,
  domain: "corp.example",
} as const;
export const SHOP = { address: "192.168.7.2", lan: "10.72.0.0/24", till: "10.72.0.2" } as const;
/** An agent accepts 32 unauthenticated connections from one address. */
export const BRANCHES_PER_PROCESS = 25;

export const addressOfProcess = (process: number): string => `10.70.${process + 1}.2`;
export const lanOf = (branch: number): string => `10.${100 + (branch >> 8)}.${branch & 255}`;
