/** Reviews, saves and deletes the items of the policy. */
import type { PolicyChange } from "@arctic/client";
import { request, unchangedSince } from "../api/request.ts";
import type { Draft } from "../form/change-form.tsx";
import { Confirm, type Question } from "../parts/confirm.tsx";
import { effectsOf } from "./effects.ts";

const PLACES = {
  network: { path: "/v1/networks", page: "#/access/network" },
  rule: { path: "/v1/access/rules", page: "#/access/rule" },
  server: { path: "/v1/names/servers", page: "#/names/server" },
  domain: { path: "/v1/names/domains", page: "#/names/domain" },
  device: { path: "/v1/devices", page: "#/devices/edit" },
};
const SETTING_PATHS = { cluster_domain: "/v1/names/cluster-domain", device_defaults: "/v1/access/device-defaults" };

type Target =
  { readonly type: keyof typeof PLACES; readonly name: string } | { readonly type: keyof typeof SETTING_PATHS };

function pathOf(target: Target): string {
  return "name" in target
    ? `${PLACES[target.type].path}/${encodeURIComponent(target.name)}`
    : SETTING_PATHS[target.type];
}

/**
 * Lets the agent check an item's new value. Throws its refusal.
 * @param etag absent for a new item
 * @param notes the effects other than those on access
 */
export async function draftOf(
  target: Target,
  value: object,
  etag: string | undefined,
  notes: readonly string[] = [],
): Promise<Draft<unknown>> {
  const effects = await effectsOf([{ ...target, value, ...(etag === undefined && { if_new: true }) } as PolicyChange]);
  return {
    effects: [...notes, ...effects],
    save: () => request("PUT", pathOf(target), { body: value, headers: unchangedSince(etag) }),
  };
}

interface ButtonsProps {
  readonly type: keyof typeof PLACES;
  readonly item: { readonly name: string; readonly etag: string };
  /** What a deletion does beyond access. */
  readonly note?: string;
}

export function PolicyButtons({ type, item: { name, etag }, note }: ButtonsProps) {
  const ask = async (): Promise<Question> => ({
    title: `Delete the ${type} ${name}?`,
    lines: [note ?? [], ...(await effectsOf([{ type, name, value: null }]))],
    act: () => request("DELETE", pathOf({ type, name }), { headers: unchangedSince(etag) }),
  });
  return (
    <div class="actions">
      <a class="button" href={`${PLACES[type].page}/${name}`}>
        Edit
      </a>
      <Confirm verb="Delete" ask={ask} />
    </div>
  );
}
