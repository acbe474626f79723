/** `@arctic/agent/client` is an alias of `@arctic/client`. */
export * from "@arctic/client";
