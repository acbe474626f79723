/**
 * The forms for one device and for the cluster's defaults. The agent validates the values, so most are sent as typed.
 */
import type { Device, DeviceDefaults, DeviceSettings } from "@arctic/client";
import { createDeviceKeys } from "@arctic/client/internal";
import { MOST, readName } from "@arctic/core/access";
import { DEFAULTS_FIELDS, fieldsOf, POLICY_FIELDS } from "@arctic/core/internal";
import type { ComponentChildren } from "preact";
import { useRef } from "preact/hooks";
import { type RequestError, request, unchangedSince } from "../api/request.ts";
import { useAction } from "../api/use-action.ts";
import { LiveEffects } from "../edit/effects.tsx";
import { ExpiryField, expiryIn } from "../edit/expiry-field.tsx";
import { GatewayField } from "../edit/gateway-field.tsx";
import { gatewayForDevice, groupsOf } from "../edit/likely.ts";
import type { Draft } from "../edit/policy.tsx";
import { type TypedForm, typedForm } from "../edit/typed-form.ts";
import { NameInput } from "../parts/name-input.tsx";
import { Card, Field, Refusal } from "../parts/parts.tsx";
import { change } from "../state/live.ts";
import { hasScope } from "../state/rights.ts";
import type { State } from "../state/store.ts";
import { HandOver, type IssuedFile, putWithNewKey } from "./hand-over.tsx";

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
  const { isRunning, result, refusal, run } = useAction<IssuedFile>();
  const submit = (event: Event): void => {
    event.preventDefault();
    const form = typedForm(event.currentTarget as HTMLFormElement);
    run(async () => {
      const name = form.one("Name", readName);
      const fields = deviceIn(form, undefined);
      return change(() => putWithNewKey(name, fields, undefined, form.text("public_key")));
    });
  };
  return (
    <form onSubmit={submit}>
      <div class="page-head">
        <h1>Add a device</h1>
      </div>
      {result ? <HandOver issued={result} /> : <DeviceFields state={state} old={undefined} refusal={refusal} />}
      <Refusal error={refusal} />
      <div class="actions">
        {result === undefined && (
          <button type="submit" class="primary" disabled={isRunning}>
            Add
          </button>
        )}
        <a class="button" href="#/devices">
          {result ? "Done" : "Cancel"}
        </a>
      </div>
      {result === undefined && <LiveEffects changeIn={newDeviceIn} />}
    </form>
  );
}

/** The device gets its key when it is added, so a preview uses any key. */
function newDeviceIn(form: TypedForm): object {
  const value = { ...deviceIn(form, undefined), public_key: createDeviceKeys().public_key };
  return { type: "device", name: form.one("Name", readName), value, if_new: true };
}

export function DeviceForm({ state, device }: { readonly state: State; readonly device: Device }) {
  const old = useRef(device).current;
  const read = (form: TypedForm): object => ({
    ...fieldsOf(POLICY_FIELDS.device, old),
    ...deviceIn(form, old),
    public_key: form.text("public_key") || old.public_key,
  });
  const target = { path: `/v1/devices/${old.name}`, etag: old.etag, back: `#/devices/show/${old.name}` };
  return (
    <SettingsForm
      title={`Edit the device ${old.name}`}
      item={{ type: "device", name: old.name }}
      state={state}
      target={target}
      read={read}
    >
      {(refusal) => <DeviceFields state={state} old={old} refusal={refusal} />}
    </SettingsForm>
  );
}

interface DeviceFieldsProps {
  readonly state: State;
  /** Absent for a new device. */
  readonly old: Device | undefined;
  readonly refusal: RequestError | undefined;
}

function DeviceFields({ state, old, refusal }: DeviceFieldsProps) {
  const groups = groupsOf(state.devices);
  return (
    <>
      <Card title="Settings">
        <div class="fields">
          {old === undefined && (
            <Field label="Name">
              <input name="Name" required placeholder="phone-1" autocapitalize="none" />
            </Field>
          )}
          <GatewayField peers={state.peers} current={old?.peer_id ?? gatewayForDevice(state)} />
          <Field
            label="Groups"
            hint="Rules for these groups apply to the device"
            problem={refusal?.problemOf("groups")}
          >
            <NameInput name="groups" isList names={groups} defaultValue={old?.groups.join(", ")} />
          </Field>
          <ExpiryField current={old?.expires_at} />
          <Field label="Description">
            <input name="Description" maxLength={MOST.description} defaultValue={old?.description} />
          </Field>
        </div>
      </Card>
      <Card title="Addresses and key">
        <div class="fields">
          <Field label="Address" problem={refusal?.problemOf("address")}>
            <input name="address" placeholder={old?.address ?? "next free address"} defaultValue={old?.address} />
          </Field>
          <Field label="Network behind it" hint="Only for a router" problem={refusal?.problemOf("network")}>
            <input name="network" defaultValue={old?.network} />
          </Field>
          <Field
            label="Public key"
            hint="Only if the device generated its own key"
            problem={refusal?.problemOf("public_key")}
          >
            <input name="public_key" placeholder={old ? "unchanged" : "generate a new key"} autocapitalize="none" />
          </Field>
        </div>
      </Card>
      <Card title="Its file">
        <SettingFields values={old ?? {}} defaults={state.deviceDefaults} refusal={refusal} />
        <p class="hint">An empty field takes the cluster's default. To override a default, write auto or none.</p>
      </Card>
    </>
  );
}

/** Reads `DeviceFields`, except for the name and the key. */
function deviceIn(form: TypedForm, old: Device | undefined): object {
  return {
    ...settingsIn(form),
    peer_id: form.text("Gateway"),
    groups: wordsIn(form.text("groups")),
    address: form.text("address") || old?.address,
    network: form.text("network") || undefined,
    description: form.text("Description") || undefined,
    expires_at: expiryIn(form, "device", old?.expires_at),
  };
}

export function DefaultsForm({ state, defaults }: { readonly state: State; readonly defaults: DeviceDefaults }) {
  const old = useRef(defaults).current;
  const target = { path: "/v1/access/device-defaults", etag: old.etag, back: "#/devices" };
  const read = (form: TypedForm): object => ({ ...fieldsOf(DEFAULTS_FIELDS, old), ...settingsIn(form) });
  return (
    <SettingsForm
      title="Defaults for devices"
      item={{ type: "device_defaults" }}
      state={state}
      target={target}
      read={read}
    >
      {(refusal) => (
        <Card title="Their files">
          <SettingFields values={old} defaults={undefined} refusal={refusal} />
          <p class="hint">
            Files that were handed over do not change. The list of devices marks those that are outdated.
          </p>
        </Card>
      )}
    </SettingsForm>
  );
}

interface FormProps {
  readonly title: string;
  readonly item: Draft["item"];
  readonly state: State;
  /** `etag` is the item's ETag when the form was opened. `back` is the page to return to. */
  readonly target: Readonly<Record<"path" | "etag" | "back", string>>;
  read(form: TypedForm): object;
  children(refusal: RequestError | undefined): ComponentChildren;
}

function SettingsForm({ title, item, state, target, read, children }: FormProps) {
  const { isRunning, refusal, run } = useAction<void>();
  const mayWrite = hasScope(state, "access.write");
  const submit = (event: Event): void => {
    event.preventDefault();
    const form = typedForm(event.currentTarget as HTMLFormElement);
    run(async () => {
      const body = read(form);
      await change(() => request("PUT", target.path, { body, headers: unchangedSince(target.etag) }));
      location.hash = target.back;
    });
  };
  return (
    <form onSubmit={submit}>
      <div class="page-head">
        <h1>{title}</h1>
      </div>
      <fieldset class="plain" disabled={!mayWrite}>
        {children(refusal)}
      </fieldset>
      <Refusal error={refusal} />
      <div class="actions">
        {mayWrite && (
          <button type="submit" class="primary" disabled={isRunning}>
            Save
          </button>
        )}
        <a class="button" href={target.back}>
          Cancel
        </a>
      </div>
      <LiveEffects changeIn={(form) => ({ ...item, value: read(form) })} />
    </form>
  );
}

interface SettingFieldsProps {
  readonly values: DeviceSettings;
  readonly defaults: DeviceSettings | undefined;
  readonly refusal: RequestError | undefined;
}

function SettingFields({ values, defaults = {}, refusal }: SettingFieldsProps) {
  return (
    <div class="fields">
      {SETTINGS.map((setting) => (
        <Field
          key={setting.field}
          label={setting.label}
          hint={"hint" in setting ? setting.hint : undefined}
          problem={refusal?.problemOf(setting.field)}
        >
          <input
            name={setting.field}
            defaultValue={textOf(setting, values)}
            placeholder={textOf(setting, defaults) || setting.fallback}
          />
        </Field>
      ))}
    </div>
  );
}

function textOf(setting: Setting, settings: DeviceSettings): string {
  const value = settings[setting.field] ?? "";
  if (!Array.isArray(value)) return String(value);
  return value.length === 0 && "empty" in setting ? setting.empty : value.join(", ");
}

/** Reads the file settings from the form. An empty field becomes `undefined`. */
function settingsIn(form: TypedForm): object {
  const entries = SETTINGS.map((setting) => {
    const text = form.text(setting.field);
    if (text === "" || !("empty" in setting)) return [setting.field, text || undefined];
    return [setting.field, text.toLowerCase() === setting.empty ? [] : wordsIn(text)];
  });
  return Object.fromEntries(entries);
}

const wordsIn = (text: string): string[] => text.match(/[^,\s]+/g) ?? [];
