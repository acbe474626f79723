export { type Agent, type AgentParts, createAgent } from "./agent.ts";
export { type ConfigResult, configFromEnvironment, configFromFile } from "./config/config.ts";
export type { AgentConfig } from "./config/settings.ts";
export { SETTINGS, type Setting } from "./deprecated.ts";
export type { AgentStatus } from "./running-agent.ts";
