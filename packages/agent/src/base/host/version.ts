import packageFile from "../../../package.json" with { type: "json" };

/** The version of the agent's package. */
export const AGENT_VERSION: string = packageFile.version;
