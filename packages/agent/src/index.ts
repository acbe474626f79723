export { type Agent, type AgentParts, createAgent } from "./agent.ts";
export { SETTINGS, type Setting } from "./compat/deprecated.ts";
export { type ConfigResult, configFromEnvironment, configFromFile } from "./config/config.ts";
export type { AgentConfig } from "./config/settings.ts";
export type { AgentStatus } from "./running-agent.ts";
