/** `@arctic/agent/client`, which the manual shows: the typed client, for a program that has installed only the agent. */
export * from "@arctic/client";
