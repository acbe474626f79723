/** Chooses the page for an address. */
import type { JSX } from "preact";
import { NetworkForm, RuleForm } from "../access/forms.tsx";
import { NetworkPage } from "../access/network.tsx";
import { AccessPage } from "../access/page.tsx";
import { DevicePage } from "../devices/device.tsx";
import { DefaultsForm, DeviceForm, NewDeviceForm } from "../devices/forms.tsx";
import { DevicesPage } from "../devices/list.tsx";
import { PeerForm } from "../edit/peer.tsx";
import { SharedTicketForm } from "../edit/shared-ticket.tsx";
import { ClusterDomainForm, DomainForm, ServerForm } from "../names/forms.tsx";
import { NamesPage } from "../names/list.tsx";
import { Overview } from "../overview/page.tsx";
import { Missing } from "../parts/parts.tsx";
import { PeoplePage } from "../people/list.tsx";
import type { State } from "../state/cluster.ts";
import { FlowsPage } from "../traffic/flows.tsx";
import { TopPage } from "../traffic/top.tsx";
import { HistoryPage } from "./history.tsx";
import { Invite } from "./invite.tsx";
import { PeerPage } from "./peer.tsx";
import { Peers } from "./peers.tsx";
import { ServicePage } from "./service.tsx";
import { ServiceForm } from "./service-form.tsx";
import { Services } from "./services.tsx";
import { TracePage } from "./trace.tsx";

interface Page {
  readonly title: string;
  readonly content: JSX.Element;
}

const page = (title: string, content: JSX.Element): Page => ({ title, content });
const missing = (subject: string): Page => page("Not found", <Missing subject={subject} />);

export function pageAt(path: string, state: State): Page {
  const [, topic = "", id = "", verb = "", last = ""] = path.split("/");
  if (topic === "") return page("Overview", <Overview state={state} />);
  if (topic === "services") return servicesPageAt(id, verb, state);
  if (topic === "peers") return peersPageAt(id, verb, state);
  if (topic === "history") return page("History", <HistoryPage state={state} />);
  const { clusterDomain } = state;
  if (clusterDomain === undefined)
    return page("Not allowed", <p class="empty">This page requires the scope access.read.</p>);
  const names = { state, clusterDomain };
  const pages: Readonly<Record<string, Page>> = {
    "access/": page("Access", <AccessPage state={state} />),
    "access/rule": page("Rule", <RuleForm key={path} state={state} name={verb} />),
    "access/allow": page("Rule", <RuleForm key={path} state={state} name="" sides={{ from: verb, to: last }} />),
    "access/network": page("Network", <NetworkForm key={path} state={state} name={verb} />),
    "access/show": page(verb, <NetworkPage key={path} state={state} name={verb} />),
    "devices/": page("Devices", <DevicesPage state={state} />),
    "devices/new": page("Add a device", <NewDeviceForm state={state} />),
    "devices/defaults": page("Defaults for devices", <DefaultsForm state={state} />),
    "devices/edit": page(`Edit ${verb}`, <DeviceForm key={path} state={state} name={verb} />),
    "devices/show": page(verb, <DevicePage state={state} name={verb} />),
    "names/": page("Names", <NamesPage {...names} />),
    "names/server": page("Server", <ServerForm key={path} name={verb} {...names} />),
    "names/domain": page("Domain", <DomainForm key={path} name={verb} {...names} />),
    "names/cluster-domain": page("Cluster domain", <ClusterDomainForm {...names} />),
    "people/": page("People", <PeoplePage state={state} />),
    "traffic/": page("Traffic", <TopPage state={state} />),
    "flows/": page("Flows", <FlowsPage state={state} />),
    "trace/": page("Trace", <TracePage state={state} />),
  };
  return pages[`${topic}/${id}`] ?? missing("This page");
}

function servicesPageAt(id: string, verb: string, state: State): Page {
  if (id === "") return page("Services", <Services state={state} />);
  if (id === "new") return page("New service", <ServiceForm key={id} state={state} id="" />);
  if (verb === "edit") return page("Edit a service", <ServiceForm key={id} state={state} id={id} />);
  const service = state.services.find((one) => one.id === id);
  return service
    ? page(service.name, <ServicePage key={id} state={state} service={service} />)
    : missing("This service");
}

function peersPageAt(id: string, verb: string, state: State): Page {
  if (id === "") return page("Peers", <Peers state={state} />);
  if (id === "invite") return page("Invite a host", <Invite state={state} />);
  if (id === "invite-many") return page("Invite several hosts", <SharedTicketForm state={state} />);
  if (verb === "edit") return page("Edit a peer", <PeerForm key={id} state={state} id={id} />);
  const peer = state.peers.find((one) => one.id === id);
  return peer ? page(peer.name, <PeerPage key={id} state={state} peer={peer} />) : missing("This peer");
}
