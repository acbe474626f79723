import type { Device, DeviceWithTunnel } from "@arctic/agent/client";
import { createDeviceKeys, deviceFile, reachText } from "@arctic/agent/client/portable";
import { readName } from "@arctic/core/access";
import { encode } from "uqr";
import { request, unchangedSince } from "../api/request.ts";
import { useAction } from "../api/use-action.ts";
import { Confirm } from "../parts/confirm.tsx";
import { Card, Field, Refusal, Table } from "../parts/parts.tsx";
import { nameOf } from "../state/findings.ts";
import { hasScope } from "../state/rights.ts";
import type { State } from "../state/store.ts";
import { type TypedForm, typedForm } from "./typed-form.ts";

/** A camera does not read a larger code from a screen. */
const MAX_QR_BYTES = 2_000;

export function DevicesPage({ state }: { readonly state: State }) {
  const mayWrite = hasScope(state, "access.write");
  const question = ({ name, etag }: Device) => ({
    title: `Delete the device ${name}?`,
    lines: ["Its connections end, and its file stops working."],
    act: () => request("DELETE", `/v1/devices/${name}`, { headers: unchangedSince(etag) }),
  });
  return (
    <>
      <div class="page-head">
        <h1>Devices</h1>
      </div>
      {mayWrite && <NewDevice state={state} />}
      {state.devices.length === 0 ? (
        <p class="empty">There are no devices yet. Laptops, phones and routers join with WireGuard's own app.</p>
      ) : (
        <Table
          caption="Devices"
          rows={state.devices}
          keyOf={({ name }) => name}
          columns={[
            {
              head: "Name",
              cell: ({ name, problem }) => [
                name,
                problem && (
                  <p key="problem" class="reason">
                    {problem}
                  </p>
                ),
              ],
            },
            { head: "Address", cell: ({ address }) => address, isExtra: true },
            { head: "Gateway", cell: ({ peer_id }) => nameOf(state.peers, peer_id) },
            { head: "Groups", cell: ({ groups }) => groups.join(", "), isExtra: true },
            {
              head: "Expires",
              cell: ({ is_expired, expires_at }) => (is_expired ? "expired" : expires_at),
              isExtra: true,
            },
            ...(mayWrite
              ? [{ head: "Change", cell: (one: Device) => <Confirm verb="Delete" ask={() => question(one)} /> }]
              : []),
          ]}
        />
      )}
    </>
  );
}

/** The private key is drawn in the browser, so the agent never sees it. */
async function added(form: TypedForm): Promise<{ device: DeviceWithTunnel; file: string | undefined }> {
  const { privateKey, public_key } = createDeviceKeys();
  const device = await request<DeviceWithTunnel>("PUT", `/v1/devices/${form.one("Name", readName)}`, {
    body: { public_key, peer_id: form.text("Gateway"), groups: form.list("Groups", readName) },
    headers: unchangedSince(undefined),
  });
  return { device, file: deviceFile(device, privateKey) };
}

function NewDevice({ state }: { readonly state: State }) {
  const { isRunning, result, refusal, run } = useAction<Awaited<ReturnType<typeof added>>>();
  const submit = (event: Event): void => {
    event.preventDefault();
    const form = typedForm(event.currentTarget as HTMLFormElement);
    run(() => added(form));
  };
  return (
    <>
      <Card title="Add a device">
        <form onSubmit={submit}>
          <div class="fields">
            <Field label="Name">
              <input name="Name" required placeholder="phone-1" />
            </Field>
            <Field label="Gateway">
              <select name="Gateway">
                {state.peers.map(({ id, name }) => (
                  <option key={id} value={id}>
                    {name}
                  </option>
                ))}
              </select>
            </Field>
            <Field label="Groups">
              <input name="Groups" placeholder="staff" />
            </Field>
          </div>
          <Refusal error={refusal} />
          <div class="actions">
            <button type="submit" class="primary" disabled={isRunning}>
              Add
            </button>
          </div>
        </form>
      </Card>
      {result !== undefined && (
        <Card title={`The file of ${result.device.name}`}>
          <p>{result.device.problem ?? reachText(result.device)}</p>
          {result.file !== undefined && (
            <>
              {result.file.length <= MAX_QR_BYTES && <QrCode text={result.file} />}
              <pre class="ticket">{result.file}</pre>
              <p class="hint">Scan or save it now. The private key is stored nowhere else, and is not shown again.</p>
            </>
          )}
        </Card>
      )}
    </>
  );
}

function QrCode({ text }: { readonly text: string }) {
  const { size, data } = encode(text, { border: 4 });
  const squares = data.flatMap((row, y) => row.flatMap((isDark, x) => (isDark ? `M${x} ${y}h1v1h-1z` : [])));
  return (
    <svg class="qr-code" role="img" aria-label="The file as a QR code" viewBox={`0 0 ${size} ${size}`}>
      <path d={squares.join("")} />
    </svg>
  );
}
