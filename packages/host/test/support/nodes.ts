import { defineKind, type HostNode, type ListenOptions, type NodeOptions, openNode } from "@arctic/host";
import { onTestFinished } from "vitest";
import * as z from "zod";

export const LOOPBACK: ListenOptions = { host: "127.0.0.1" };

export const kinds = {
  services: defineKind("service", z.object({ host: z.string(), port: z.number() })),
  things: defineKind("thing", z.unknown()),
};
export type TestNode = HostNode<typeof kinds>;

/** Opens a node, and closes it when the test ends. */
export async function openForTest(
  options: Omit<NodeOptions<typeof kinds, ListenOptions>, "kinds"> = {},
): Promise<TestNode> {
  const node = await openNode({ ...options, kinds });
  closeAfterTest(node);
  return node;
}

/** The last node of a test has nobody to deliver its writes to. */
export function closeAfterTest(node: { close(): Promise<void> }): void {
  onTestFinished(() =>
    node.close().catch((error) => {
      if (error.code !== "not_delivered") throw error;
    }),
  );
}

/** The address at which a node listens. */
export function addressOf(node: TestNode): string {
  return String(node.core.node.registry.live("peer").find(({ id }) => id === node.id)?.body.addresses);
}
