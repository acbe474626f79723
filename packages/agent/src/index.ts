export { type Agent, type AgentParts, createAgent } from "./agent.ts";
export { type ConfigResult, configFromEnvironment, configFromFile } from "./base/config/config.ts";
export type { AgentConfig } from "./base/config/settings.ts";
export { SETTINGS, type Setting } from "./compat/deprecated.ts";
export type { AgentStatus } from "./running-agent.ts";
