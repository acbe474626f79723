/** The writing methods that records and shared values have in common. */
import { HostError, withSubject } from "../base/host-error.ts";
import { checkedText } from "../base/schema.ts";
import type { Operation, Records } from "./contract.ts";
import type { Kind } from "./kind.ts";
import type { Publisher } from "./publisher.ts";
import type { WriteQueue } from "./write-queue.ts";

interface Target extends Kind {
  /** Throws HostError if the id cannot be stored. */
  readonly checkId?: (id: string) => unknown;
}

/** @param write performs a checked operation. `json` is absent for a deletion. Throws HostError */
export function writesOf(
  target: Target,
  queue: WriteQueue,
  publisher: Pick<Publisher<unknown, unknown>, "flush">,
  write: (id: string, json: string | undefined) => void,
): Pick<Records<unknown, unknown>, "put" | "delete" | "batch"> {
  async function batch(operations: Iterable<Operation<unknown>>): Promise<void> {
    if (typeof operations?.[Symbol.iterator] !== "function")
      throw new HostError("value_refused", `${target.name}: pass a list of operations to batch`);
    /** The id that an error names. */
    let current: string | undefined;
    try {
      const checked = Array.from(operations, (operation) => {
        current = operation?.id;
        return { id: current, json: jsonOf(target, operation ?? {}) };
      });
      await queue.write(checked, ({ id, json }) => {
        current = id;
        write(id, json);
      });
      publisher.flush();
    } catch (error) {
      throw withSubject(error, `${target.name} ${current}`);
    }
  }
  return {
    put: (id, value) => batch([{ type: "put", id, value }]),
    delete: (id) => batch([{ type: "delete", id }]),
    batch,
  };
}

/** Returns an operation's value as JSON, or `undefined` for a deletion. Throws HostError. */
function jsonOf({ schema, checkId }: Target, operation: Operation<unknown>): string | undefined {
  const { type, id } = operation;
  if (typeof id !== "string" || id === "") throw new HostError("value_refused", "an id must be a non-empty string");
  checkId?.(id);
  if (type === "delete") return undefined;
  if (type !== "put") throw new HostError("value_refused", 'the type must be "put" or "delete"');
  return checkedText(schema, operation.value);
}
