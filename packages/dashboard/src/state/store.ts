import type {
  AccessStatus,
  ClusterDomain,
  Device,
  DeviceDefaults,
  Domain,
  LicenseReply,
  Network,
  Overview,
  Peer,
  Report,
  Rule,
  Server,
  Service,
} from "@arctic/client";
import { useEffect, useState } from "preact/hooks";

/** The signed-in user and their permissions. */
export interface OperatorSession {
  readonly peer_id: Peer["id"];
  readonly client_id: string;
  readonly scopes: readonly string[];
  readonly expires_at: string;
}

/** Everything that the pages show. */
export interface State {
  readonly session: OperatorSession | "loading" | "signed_out";
  /** The problem that keeps the page from being up to date. */
  readonly errorText: string | undefined;
  /** The problems and states that the agent has computed. */
  readonly overview: Overview;
  readonly peers: readonly Peer[];
  readonly services: readonly Service[];
  /** Empty without the scope `access.read`. */
  readonly networks: readonly Network[];
  readonly rules: readonly Rule[];
  readonly devices: readonly Device[];
  readonly deviceDefaults: DeviceDefaults | undefined;
  readonly servers: readonly Server[];
  readonly domains: readonly Domain[];
  readonly clusterDomain: ClusterDomain | undefined;
  readonly access: AccessStatus | undefined;
  readonly license: LicenseReply | undefined;
  /** The latest report of each member that is not down. */
  readonly reportByPeer: ReadonlyMap<string, Report>;
  /** A counter that increases whenever records change. */
  readonly revision: number;
}

let state: State = {
  session: "loading",
  errorText: undefined,
  overview: { seen_from: "", problems: [], not_checked: [], sites: [], networks: [], devices: [], services: [] },
  peers: [],
  services: [],
  networks: [],
  rules: [],
  devices: [],
  deviceDefaults: undefined,
  servers: [],
  domains: [],
  clusterDomain: undefined,
  access: undefined,
  license: undefined,
  reportByPeer: new Map(),
  revision: 0,
};
const listeners = new Set<() => void>();
let isRenderScheduled = false;

export function currentState(): State {
  return state;
}

/** Changes the state. All changes within a frame cause a single render. */
export function update(change: Partial<State>): void {
  state = { ...state, ...change };
  if (isRenderScheduled) return;
  isRenderScheduled = true;
  // Use a timer, because requestAnimationFrame does not fire in a background tab.
  setTimeout(() => {
    isRenderScheduled = false;
    render();
  }, 16);
}

/** Passes the current state to the components at once. */
export function render(): void {
  for (const listener of listeners) listener();
}

/** Returns the current state, and re-renders the component when the state changes. */
export function useCluster(): State {
  const [seen, setSeen] = useState(state);
  useEffect(() => {
    const listener = () => setSeen(state);
    listeners.add(listener);
    listener();
    return () => void listeners.delete(listener);
  }, []);
  return seen;
}
