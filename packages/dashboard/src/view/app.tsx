import type { JSX } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { AccessPage } from "../access/page.tsx";
import { DevicePage } from "../devices/device.tsx";
import { DefaultsForm, DeviceForm, NewDeviceForm } from "../devices/forms.tsx";
import { DevicesPage } from "../devices/list.tsx";
import { PeerForm } from "../edit/peer.tsx";
import { NetworkForm, RuleForm } from "../edit/policy.tsx";
import { SharedTicketForm } from "../edit/shared-ticket.tsx";
import { ClusterDomainForm, DomainForm, ServerForm } from "../names/forms.tsx";
import { NamesPage } from "../names/list.tsx";
import { Overview } from "../overview/page.tsx";
import { PeoplePage } from "../people/list.tsx";
import { type State, useCluster } from "../state/store.ts";
import { FlowsPage } from "../traffic/flows.tsx";
import { TopPage } from "../traffic/top.tsx";
import { Header } from "./header.tsx";
import { HistoryPage } from "./history.tsx";
import { Invite } from "./invite.tsx";
import { PeerPage } from "./peer.tsx";
import { Peers } from "./peers.tsx";
import { ServicePage } from "./service.tsx";
import { ServiceForm } from "./service-form.tsx";
import { Services } from "./services.tsx";
import { TracePage } from "./trace.tsx";

export function App() {
  const state = useCluster();
  const path = usePath();
  const main = useRef<HTMLElement>(null);
  const page = pageAt(path, state);
  const isFirst = useRef(true);
  // A layout effect runs before the user can reach the new page, so it cannot take the focus from a field.
  useLayoutEffect(() => {
    document.title = `${page.title} · Arctic`;
    // After navigation, move the focus to the new page for keyboard and screen reader users.
    if (!isFirst.current) main.current?.focus({ preventScroll: true });
    scrollTo(0, 0);
    isFirst.current = false;
  }, [path]);
  if (state.session === "signed_out") return <SignedOut errorText={state.errorText} />;
  if (state.session === "loading") return <main class="alone">{state.errorText ?? "Connecting…"}</main>;
  return (
    <>
      <button type="button" class="skip" onClick={() => main.current?.focus()}>
        Skip to the content
      </button>
      <Header state={state} path={path} />
      <main id="main" ref={main} tabIndex={-1}>
        {state.errorText !== undefined && (
          <p class="trouble" role="alert">
            {state.errorText} What you see may be out of date.
          </p>
        )}
        {page.content}
      </main>
    </>
  );
}

interface Page {
  readonly title: string;
  readonly content: JSX.Element;
}

function pageAt(path: string, state: State): Page {
  const [, topic = "", id = "", verb = "", last = ""] = path.split("/");
  const service = state.services.find((one) => one.id === id);
  const peer = state.peers.find((one) => one.id === id);
  const device = state.devices.find((one) => one.name === verb);
  if (topic === "services" && id === "new")
    return { title: "New service", content: <ServiceForm key="new" state={state} /> };
  if (topic === "services" && service !== undefined && verb === "edit")
    return { title: `Edit ${service.name}`, content: <ServiceForm key={id} state={state} service={service} /> };
  if (topic === "services" && service !== undefined)
    return { title: service.name, content: <ServicePage key={id} state={state} service={service} /> };
  if (topic === "services" && id === "") return { title: "Services", content: <Services state={state} /> };
  if (topic === "peers" && peer !== undefined && verb === "edit")
    return { title: `Edit ${peer.name}`, content: <PeerForm key={id} peer={peer} /> };
  if (topic === "peers" && peer !== undefined)
    return { title: peer.name, content: <PeerPage key={id} state={state} peer={peer} /> };
  if (topic === "peers" && id === "") return { title: "Peers", content: <Peers state={state} /> };
  if (topic === "peers" && id === "invite") return { title: "Invite a host", content: <Invite state={state} /> };
  if (topic === "peers" && id === "invite-many")
    return { title: "Invite several hosts", content: <SharedTicketForm /> };
  if (topic === "access" && id === "rule")
    return { title: "Rule", content: <RuleForm key={verb} state={state} name={verb} /> };
  if (topic === "access" && id === "allow")
    return { title: "Rule", content: <RuleForm key={path} state={state} name="" sides={{ from: verb, to: last }} /> };
  if (topic === "devices" && id === "new") return { title: "Add a device", content: <NewDeviceForm state={state} /> };
  if (topic === "access" && id === "network")
    return { title: "Network", content: <NetworkForm key={verb} state={state} name={verb} /> };
  if (topic === "devices" && id === "defaults" && state.deviceDefaults !== undefined)
    return { title: "Defaults for devices", content: <DefaultsForm state={state} defaults={state.deviceDefaults} /> };
  if (topic === "devices" && id === "edit" && device !== undefined)
    return { title: `Edit ${verb}`, content: <DeviceForm key={verb} state={state} device={device} /> };
  if (topic === "devices" && id === "show" && device !== undefined)
    return { title: verb, content: <DevicePage key={verb} state={state} device={device} /> };
  if (topic === "devices" && id === "") return { title: "Devices", content: <DevicesPage state={state} /> };
  if (topic === "people") return { title: "People", content: <PeoplePage state={state} /> };
  if (topic === "names") return namesPageAt(id, verb, state);
  if (topic === "access") return { title: "Access", content: <AccessPage state={state} /> };
  if (topic === "traffic") return { title: "Traffic", content: <TopPage state={state} /> };
  if (topic === "flows") return { title: "Flows", content: <FlowsPage state={state} /> };
  if (topic === "trace") return { title: "Trace", content: <TracePage state={state} /> };
  if (topic === "history" || topic === "changes") return { title: "History", content: <HistoryPage state={state} /> };
  if (topic === "") return { title: "Overview", content: <Overview state={state} /> };
  return {
    title: "Not found",
    content: (
      <>
        <h1>Not found</h1>
        <p class="empty">This peer, service or device does not exist.</p>
      </>
    ),
  };
}

function namesPageAt(type: string, name: string, state: State): Page {
  const { clusterDomain } = state;
  if (clusterDomain === undefined)
    return { title: "Names", content: <p class="empty">Viewing names requires the scope access.read.</p> };
  const props = { state, clusterDomain };
  if (type === "server") return { title: "Server", content: <ServerForm key={name} name={name} {...props} /> };
  if (type === "domain") return { title: "Domain", content: <DomainForm key={name} name={name} {...props} /> };
  if (type === "cluster-domain") return { title: "Cluster domain", content: <ClusterDomainForm {...props} /> };
  return { title: "Names", content: <NamesPage {...props} /> };
}

/** The part of the address after `#`. */
function usePath(): string {
  const [path, setPath] = useState(location.hash || "#/");
  useEffect(() => {
    const listener = () => setPath(location.hash || "#/");
    addEventListener("hashchange", listener);
    return () => removeEventListener("hashchange", listener);
  }, []);
  return path.startsWith("#/") ? path : "#/";
}

function SignedOut({ errorText }: { readonly errorText: string | undefined }) {
  return (
    <main class="alone">
      <h1>Arctic</h1>
      <p>
        Run this where you use the <code>arctic</code> command, and open the link that it prints:
      </p>
      <pre>arctic dashboard --url {location.origin}</pre>
      {errorText !== undefined && <p class="hint">{errorText}</p>}
    </main>
  );
}
