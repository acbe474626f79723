import packageFile from "../../package.json" with { type: "json" };

/** The version of the agent's package. */
export const AGENT_VERSION: string = packageFile.version;

/** What this agent knows that released ones may not. Its peer record lists them. `access`: networks, rules and approvals. */
export const FEATURES: readonly string[] = ["access"];
