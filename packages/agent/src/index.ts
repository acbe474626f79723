export { type Agent, type AgentParts, createAgent } from "./agent.ts";
export { type ConfigResult, configFromEnvironment, configFromFile } from "./base/config/config.ts";
export { type AgentConfig, SETTINGS, type Setting } from "./base/config/settings.ts";
export type { AgentStatus } from "./running-agent.ts";
