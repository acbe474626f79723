import { expect, test } from "vitest";
import { completionsFor, type KnownNames } from "../../src/completion/candidates.ts";
import { loadCommands } from "../../src/completion/complete.ts";

const commands = await loadCommands();
const names: KnownNames = {
  peers: [
    { id: "peer_0A", name: "alpha" },
    { id: "peer_0B", name: "beta" },
  ],
  services: [{ id: "svc_0A", name: "lan" }],
  clusters: [{ id: "clu_0A", name: "production" }],
  dnsNames: ["wiki", "corp.example"],
};

/** Returns the completion candidates for the last word, or `files`. */
function after(line: string): string[] | "files" {
  const answer = completionsFor(line.split(" "), commands, names);
  return answer.type === "files" ? "files" : answer.candidates.map(({ value }) => value);
}

test("topics, then verbs", () => {
  expect(after("pe")).toEqual(["peers", "people"]);
  expect(after("")).toContain("compose");
  expect(after("peers ")).toEqual([
    "add",
    "delete",
    "dial",
    "get",
    "invite",
    "list",
    "remove-self",
    "replace",
    "update",
  ]);
  expect(after("peers frob ")).toEqual([]);
});

test("names of peers, services and clusters", () => {
  expect(after("peers get ")).toEqual(["alpha", "beta"]);
  expect(after("peers get b")).toEqual(["beta"]);
  expect(after("services delete ")).toEqual(["lan"]);
  expect(after("routes list --service ")).toEqual(["lan"]);
  expect(after("services create --name x --target-peer a")).toEqual(["alpha"]);
  expect(after("services create --target-peer=a")).toEqual(["--target-peer=alpha"]);
  expect(after("names delete w")).toEqual(["wiki"]);
  expect(after("names add w")).toEqual([]);
  expect(after("config use ")).toEqual(["production"]);
});

test("ids after their first letters", () => {
  expect(after("peers get peer_")).toEqual(["peer_0A", "peer_0B"]);
  expect(after("services get svc_")).toEqual(["svc_0A"]);
});

test("unused flags, and values of flags", () => {
  expect(after("peers list --l")).toEqual(["--local"]);
  expect(after("peers list --local --lo")).toEqual([]);
  expect(after("peers list -o ")).toEqual(["table", "json", "yaml"]);
  expect(after("services update lan --no-f")).toEqual(["--no-fully-transparent", "--no-follow-rules"]);
  expect(after("autocomplete ")).toEqual(["bash", "zsh", "fish"]);
});

test("an argument is completed once", () => {
  expect(after("peers get alpha --js")).toEqual(["--json"]);
  expect(after("peers get alpha a")).toEqual([]);
  expect(after("peers get --output json al")).toEqual(["alpha"]);
});

test("the shell completes files", () => {
  expect(after("compose apply -f ")).toBe("files");
  expect(after("license verify ")).toBe("files");
  expect(after("license issue --key=")).toBe("files");
});
