import { ApiError, type Client, type Service } from "@arctic/agent/client";
import { outdatedText } from "../access/view.ts";
import type { Diagnosis } from "./diagnose.ts";

/** Finds what is wrong with networks, rules and approvals. Leaves out what the agent does not know, or the client may not read. */
export async function accessFaults(client: Client, services: readonly Service[]): Promise<Diagnosis[]> {
  const [access, networks = [], rules = []] = await Promise.all([
    client.getAccess().catch(ignoreIfClosed),
    client.allNetworks().catch(ignoreIfClosed),
    client.allRules().catch(ignoreIfClosed),
  ]);
  if (access === undefined) return [];
  const waiting = services.filter(({ approval }) => approval === "missing");
  const warnings = [
    outdatedText(access),
    ...(access.requires_approval
      ? waiting.map(
          ({ name, id }) => `the service ${name} waits for an operator's approval: arctic services approve ${id}`,
        )
      : [NOT_ENFORCED]),
    ...networks.map(({ name, problem }) => problem && `the network ${name}: ${problem}`),
    ...rules.map(({ name, problem }) => problem && `the rule ${name}: ${problem}`),
  ];
  return warnings.flatMap((text) => (text === undefined ? [] : { severity: "warning", text }));
}

const NOT_ENFORCED =
  "root on any member can create a service into every site. To list and approve the services that exist, and to require " +
  "approvals from then on: arctic services approve --all";

function ignoreIfClosed(error: unknown): undefined {
  if (!(error instanceof ApiError && ["NOT_FOUND", "FORBIDDEN"].includes(error.code))) throw error;
}
