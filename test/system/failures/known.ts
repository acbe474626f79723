/**
 * The known differences that the matrix finds. The table "when something fails" in docs/reference/routing.md has exactly these
 * rows. A run of the whole matrix fails if it finds any other difference, or does not find one of these.
 */
import { type Cell, SLOW_KEEPALIVE } from "./judge.ts";
import { type Failure, replacesWorkers } from "./matrix.ts";

export interface KnownDifference {
  /** The first column of the table. */
  readonly text: string;
  explains(failure: Failure, cell: Cell): boolean;
}

const TIMEOUT = "timeout/unreachable";

export const KNOWN_DIFFERENCES: readonly KnownDifference[] = [
  {
    text: "Within a second of the server's last accept, a connection may open although the server or the path has failed.",
    explains: (_, cell) =>
      cell.state === "connecting at once" && (cell.arctic?.outcome === "opens, then fails" || isExecutedLate(cell)),
  },
  {
    text: "The server may execute a request after its client has given up and aborted the connection.",
    explains: (_, cell) => ["requesting", "sending"].includes(cell.state) && isExecutedLate(cell),
  },
  {
    text: "If a keepalive is due in the first seconds of a failure, the application notices one idle period later.",
    explains: (_, { state, routers, arctic }) =>
      state === SLOW_KEEPALIVE.state && routers?.outcome === TIMEOUT && arctic?.outcome === TIMEOUT,
  },
  {
    text: "If the far end has forgotten a connection, the near end gets a reset even if it sends nothing.",
    explains: ({ how }, { routers, arctic }) => {
      if (routers === undefined || arctic?.outcome !== "reset") return false;
      // Behind routers, a timeout can expire before the application's next packet reaches the rebooted machine.
      return routers.outcome === "reset when used" || (how === "reboot" && routers.outcome === TIMEOUT);
    },
  },
  {
    text: "Open TCP connections are reset if a gateway reboots or its worker processes are killed.",
    explains: (failure, cell) => replacesWorkers(failure) && !isAttempt(cell) && hasNoticedLoss(cell),
  },
  {
    text: "New TCP connections fail while a gateway has no workers.",
    explains: ({ how }, cell) =>
      how === "all-processes-stop" && isAttempt(cell) && cell.arctic?.outcome !== "opens, then fails",
  },
];

const isAttempt = ({ state }: Cell): boolean => state.startsWith("connecting");

const isExecutedLate = ({ routers, arctic }: Cell): boolean => routers === undefined && arctic?.outcome === "executed";

/** Whether the application has learned that its connection is lost, without having to use it. */
function hasNoticedLoss({ state, observer, routers, arctic }: Cell): boolean {
  if (observer === "orders") return arctic === undefined;
  if (observer === "program") return state.startsWith("OpenSSH") && routers === undefined;
  const isPausedReader = state === (observer === "client" ? "paused download" : "paused upload");
  // An application's own timeout may expire before the gateway is back.
  return (isPausedReader ? ["reset when used"] : ["reset", TIMEOUT]).includes(arctic?.outcome ?? "");
}
