/** `@arctic/agent/client` is another name of `@arctic/client`. */
export * from "@arctic/client";
