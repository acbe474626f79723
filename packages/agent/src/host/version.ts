import packageFile from "../../package.json" with { type: "json" };

/** The version of the agent's package. */
export const AGENT_VERSION: string = packageFile.version;

/** The features in this peer's record that do not depend on its data plane. See core's `hasFeature`. */
export const FEATURES: readonly string[] = ["access", "names", "devices", "revocations"];
