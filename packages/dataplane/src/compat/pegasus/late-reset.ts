/** Tells a gateway of release 0.6 or older about a reset that follows a FIN. */

/**
 * Such a gateway has no ENDING, and drops a flow's undelivered bytes when RESET arrives. It gets this long to deliver
 * them.
 */
const DELIVERY_MS = 5000;

interface ResetFlow {
  readonly isReset: boolean;
  readonly isOver: boolean;
  readonly isFinSent: boolean;
  /** Whether the flow's FIN itself reports the reset. */
  readonly isBroken: boolean;
}

/** Calls `reset` some time after the flow has sent its FIN, unless the flow ends by itself. */
export function resetAfterFin(flow: ResetFlow, after: (ms: number, task: () => void) => void, reset: () => void): void {
  const wasFinSent = flow.isFinSent;
  after(DELIVERY_MS, () => {
    if (flow.isReset || flow.isOver || flow.isBroken) return;
    if (wasFinSent) reset();
    else resetAfterFin(flow, after, reset);
  });
}
