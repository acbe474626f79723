/** Faults of named servers and forwarded domains. In the sentences, "it" refers to the server or the domain. */
import { advice, arctic } from "./remedy.ts";
import type { Facts, FaultTable } from "./table.ts";

export const NAME_FAULTS = {
  server_unusable: {
    name_taken: () => "a network, a group or a device has the same name: choose another name",
    outside_networks: ({ address }: Facts<"address">) =>
      `its address ${address} is not inside a network: correct the address, or add the network with arctic networks add`,
    unmapped_address: ({ address, network, mapped }: Facts<"address" | "network" | "mapped">) =>
      `its address ${address} is in the mapped network ${network}: use the mapped address ${mapped}`,
  },
  domain_unusable: {
    unknown_server: ({ server }: Facts<"server">) =>
      `it is forwarded to ${server}, which is not a named server: see arctic names list`,
    outside_networks: ({ address }: Facts<"address">) =>
      `it is forwarded to ${address}, which is not inside a network: correct the address, or add the network with arctic networks add`,
    unmapped_address: ({ address, network, mapped }: Facts<"address" | "network" | "mapped">) =>
      `it is forwarded to ${address} in the mapped network ${network}: use the mapped address ${mapped}`,
    gateway_without_address: ({ gateway }: Facts<"gateway">) =>
      advice(
        `the gateway ${gateway} has no source address in its networks for querying the DNS servers`,
        arctic("To give it one", "networks", "add", "--peer", gateway, "--own-address"),
      ),
  },
} satisfies FaultTable;
