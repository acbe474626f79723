import { Duplex } from "node:stream";
import type { Flow } from "../flows/flow.ts";
import type { ResetCode } from "../frames/frame.ts";

/** A flow as a Node stream, so that TLS can run over it. Create it in the turn of the event loop that created the flow. */
export class FlowStream extends Duplex {
  readonly #flow: Flow;
  /** Received bytes that the reader has not asked for yet. The sender gets no credit for them. */
  #unreadBytes = 0;
  /** Lets the writer continue once the flow has room again. */
  #resumeWriter: (() => void) | undefined;

  /** @param accepted called when the other side has accepted the flow. */
  constructor(flow: Flow, accepted: () => void) {
    super({ allowHalfOpen: true });
    this.#flow = flow;
    flow.attach({
      accepted,
      data: (bytes) => {
        this.#unreadBytes += bytes.length;
        if (this.push(bytes)) this.#consume();
      },
      ended: () => void this.push(null),
      reset: (code: ResetCode) => void this.destroy(new Error(`the relay reset the connection: ${code}`)),
      writable: () => {
        const resume = this.#resumeWriter;
        this.#resumeWriter = undefined;
        resume?.();
      },
    });
  }

  override _read(): void {
    this.#consume();
  }

  /** Calls `written` when the flow has room and no longer needs the chunk, whose memory the caller then reuses. */
  override _write(chunk: Buffer, _encoding: BufferEncoding, written: () => void): void {
    let awaited = 2;
    const countDown = (): void => {
      awaited -= 1;
      if (awaited === 0) written();
    };
    if (this.#flow.write(chunk, countDown)) countDown();
    else this.#resumeWriter = countDown;
  }

  override _final(done: () => void): void {
    this.#flow.end();
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#flow.reset("cancelled");
    done(error);
  }

  #consume(): void {
    const bytes = this.#unreadBytes;
    this.#unreadBytes = 0;
    if (bytes > 0) this.#flow.consume(bytes);
  }
}
