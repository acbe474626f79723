import * as z from "zod";
import type { HostNode } from "../../../packages/host/src/node/contract.ts";
import { defineKind } from "../../../packages/host/src/node/kind.ts";
import type { Process } from "../team/world.ts";

export const kinds = { services: defineKind("service", z.number()) };

/** A running node of a simulated fleet. Its name is also its address, and the id of its one record. */
export interface Replica {
  readonly name: string;
  readonly process: Process;
  readonly node: HostNode<typeof kinds>;
}
