/** Serves programs that import the control plane under its earlier name. Use `@arctic/controlplane`. */

export { createBatch, createDeviceKeys } from "@arctic/client/internal";
export * from "@arctic/controlplane";
export { refusalsIn as mistakesIn } from "@arctic/controlplane";
