/**
 * The forms for one device and for the cluster's defaults. The agent validates the values, so most are sent as typed.
 */
import type { Device, DeviceDefaults, DeviceSettings } from "@arctic/client";
import { createDeviceKeys } from "@arctic/client/internal";
import { readName } from "@arctic/core/access";
import { DEFAULTS_FIELDS, fieldsOf, POLICY_FIELDS } from "@arctic/core/internal";
import { useState } from "preact/hooks";
import { expiryField, expiryIn, withExpiry } from "../edit/expiry-field.ts";
import { gatewayField } from "../edit/gateway-field.ts";
import { gatewayForDevice, groupsOf } from "../edit/likely.ts";
import { draftOf } from "../edit/policy.tsx";
import { ChangeForm, type Draft, type Section } from "../form/change-form.tsx";
import type { FieldSpec, TypedForm } from "../form/typed-form.ts";
import type { State } from "../state/cluster.ts";
import { hasScope } from "../state/rights.ts";
import { HandOver, type IssuedFile, putWithNewKey } from "./hand-over.tsx";
import { expiryOf } from "./states.tsx";

/**
 * The settings of a WireGuard file. `empty` is the keyword for an empty list, which lets a device override a default.
 */
const SETTINGS = [
  { field: "routes", label: "Routes", empty: "auto", fallback: "auto", hint: "0.0.0.0/0 is a full tunnel" },
  { field: "dns", label: "DNS servers", empty: "none", fallback: "none" },
  { field: "search_domains", label: "Search domains", empty: "none", fallback: "none" },
  { field: "endpoint", label: "Endpoint", fallback: "the gateway's address", hint: "HOST:PORT" },
  { field: "mtu", label: "MTU", fallback: "1280" },
] as const;

type Setting = (typeof SETTINGS)[number];

export function NewDeviceForm({ state }: { readonly state: State }) {
  const [issued, setIssued] = useState<IssuedFile>();
  const review = async (form: TypedForm): Promise<Draft<IssuedFile>> => {
    const name = form.one("Name", readName);
    const value = deviceIn(form, undefined);
    const ownKey = form.text("Public key");
    // The device gets its key when it is added, so the review uses any key.
    const public_key = ownKey || createDeviceKeys().public_key;
    const { effects } = await draftOf({ type: "device", name }, { ...value, public_key }, undefined);
    return {
      effects: withExpiry(effects, "device", undefined, value.expires_at),
      save: () => putWithNewKey(name, value, undefined, ownKey),
    };
  };
  if (issued === undefined)
    return (
      <ChangeForm
        title="Add a device"
        back="#/devices"
        verb="Add"
        mayWrite={hasScope(state, "access.write")}
        sections={() => sectionsOf(state, undefined)}
        review={review}
        onSaved={setIssued}
      />
    );
  return (
    <>
      <div class="page-head">
        <h1>Add a device</h1>
      </div>
      <HandOver state={state} issued={issued} onDone={() => location.replace("#/devices")} />
    </>
  );
}

export function DeviceForm({ state, name }: { readonly state: State; readonly name: string }) {
  const review = async (form: TypedForm, old: Device | undefined): Promise<Draft<unknown>> => {
    const value = {
      ...(old && fieldsOf(POLICY_FIELDS.device, old)),
      ...deviceIn(form, old),
      public_key: form.text("Public key") || old?.public_key,
    };
    const notes = form.text("Public key") === "" ? [] : ["Its current key stops working."];
    const draft = await draftOf({ type: "device", name }, value, old?.etag, notes);
    return { ...draft, effects: withExpiry(draft.effects, "device", old && expiryOf(old), value.expires_at) };
  };
  return (
    <ChangeForm
      title={`Edit the device ${name}`}
      subject={`The device ${name}`}
      item={state.devices.find((one) => one.name === name)}
      back={`#/devices/show/${name}`}
      mayWrite={hasScope(state, "access.write")}
      sections={(old) => sectionsOf(state, old)}
      review={review}
    />
  );
}

/** @param old absent for a new device */
function sectionsOf(state: State, old: Device | undefined): Section[] {
  const settings = [
    ...(old === undefined ? [{ label: "Name", path: "name", isRequired: true, placeholder: "phone-1" }] : []),
    gatewayField("Gateway", "peer_id", state.peers, old?.peer_id ?? gatewayForDevice(state)),
    {
      label: "Groups",
      path: "groups",
      hint: "Rules for these groups apply to the device",
      isList: true,
      names: groupsOf(state.devices),
      initial: old?.groups.join(", "),
    },
    expiryField(old && expiryOf(old)),
    { label: "Description", path: "description", initial: old?.description },
  ];
  const addresses = [
    { label: "Address", path: "address", placeholder: old?.address ?? "next free address", initial: old?.address },
    { label: "Network behind it", path: "network", hint: "Only for a router", initial: old?.network },
    {
      label: "Public key",
      path: "public_key",
      hint: "Only if the device generated its own key",
      placeholder: old ? "unchanged" : "generate a new key",
    },
  ];
  const note = "An empty field takes the cluster's default. To override a default, write auto or none.";
  return [
    { title: "Settings", fields: settings },
    { title: "Addresses and key", fields: addresses },
    { title: "Its file", fields: settingFields(old, state.deviceDefaults), note },
  ];
}

/** Reads a device's fields, except for the name and the key. */
function deviceIn(form: TypedForm, old: Device | undefined) {
  return {
    ...settingsIn(form),
    peer_id: form.text("Gateway"),
    groups: form.list("Groups", readName),
    address: form.text("Address") || old?.address,
    network: form.text("Network behind it") || undefined,
    description: form.text("Description") || undefined,
    expires_at: expiryIn(form, "device", old && expiryOf(old)),
  };
}

export function DefaultsForm({ state }: { readonly state: State }) {
  const note = "Files that were handed over do not change. The list of devices marks those that are outdated.";
  const review = async (form: TypedForm, old: DeviceDefaults | undefined) =>
    draftOf(
      { type: "device_defaults" },
      { ...(old && fieldsOf(DEFAULTS_FIELDS, old)), ...settingsIn(form) },
      old?.etag,
    );
  return (
    <ChangeForm
      title="Defaults for devices"
      subject="The set of defaults"
      item={state.deviceDefaults}
      back="#/devices"
      mayWrite={hasScope(state, "access.write")}
      sections={(old) => [{ title: "Their files", fields: settingFields(old), note }]}
      review={review}
    />
  );
}

function settingFields(values: DeviceSettings = {}, defaults: DeviceSettings = {}): FieldSpec[] {
  return SETTINGS.map((setting) => ({
    label: setting.label,
    path: setting.field,
    hint: "hint" in setting ? setting.hint : undefined,
    initial: textOf(setting, values),
    placeholder: textOf(setting, defaults) || setting.fallback,
  }));
}

function textOf(setting: Setting, settings: DeviceSettings): string {
  const value = settings[setting.field] ?? "";
  if (!Array.isArray(value)) return String(value);
  return value.length === 0 && "empty" in setting ? setting.empty : value.join(", ");
}

/** Reads the file settings from the form. An empty field becomes `undefined`. */
function settingsIn(form: TypedForm): object {
  const entries = SETTINGS.map((setting) => {
    const text = form.text(setting.label);
    if (text === "" || !("empty" in setting)) return [setting.field, text || undefined];
    return [setting.field, text.toLowerCase() === setting.empty ? [] : form.words(setting.label)];
  });
  return Object.fromEntries(entries);
}
