/** Keeps the open problems and the undelivered events across restarts. The file does not contain the URL. */

import { messageOf } from "@arctic/core/internal/base";
import * as z from "zod";
import type { Log } from "../../base/host/log.ts";
import { readSecretFile, removeFile, replaceSecretFile } from "../../base/host/secret-file.ts";
import { eventSchema, problemSchema } from "./events.ts";
import { NOTHING_SAVED, type Saved } from "./machine.ts";

const fileSchema = z.object({
  format: z.literal(1),
  open: z.array(z.object({ problem: problemSchema, codes: z.array(z.string()), relapses: z.int().min(0) })),
  queue: z.object({
    events: z.array(eventSchema),
    dropped: z.int().min(0),
    refused: z.int().min(0).optional(),
    cut_off_at: z.string().optional(),
  }),
});

const textOf = (saved: Saved): string => JSON.stringify({ format: 1, ...saved });
const EMPTY = textOf(NOTHING_SAVED);

/** Errors are logged and not thrown, because a full or failing disk is itself a problem to notify about. */
export class StateFile {
  readonly #path: string;
  readonly #log: Log;
  /** The file's content, if it is known. An absent file counts as empty. */
  #text: string | undefined;
  #isFailing = false;

  constructor(path: string, log: Log) {
    this.#path = path;
    this.#log = log;
  }

  read(): Saved {
    try {
      this.#text = readSecretFile(this.#path) ?? EMPTY;
      const { open, queue } = fileSchema.parse(JSON.parse(this.#text));
      return { open, queue };
    } catch {
      const reason = "it cannot be read, so the agent announces the current problems again";
      this.#log.error("storage.file_damaged", { path: this.#path, reason });
      return NOTHING_SAVED;
    }
  }

  /** Writes the state if it differs from the file. After a failure, the next call tries again. */
  write(saved: Saved): void {
    const text = textOf(saved);
    if (text === this.#text) return;
    try {
      if (text === EMPTY) removeFile(this.#path);
      else replaceSecretFile(this.#path, text);
      this.#text = text;
      this.#isFailing = false;
    } catch (error) {
      if (!this.#isFailing) this.#log.error("webhook.state_not_saved", { reason: messageOf(error) });
      this.#isFailing = true;
    }
  }
}
