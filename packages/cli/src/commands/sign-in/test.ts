import { setTimeout as sleep } from "node:timers/promises";
import type { SignInCheck } from "@arctic/client/schema";
import { warn } from "../../devices/warnings.ts";
import { EXIT, Failure, usageFailure } from "../../host/failure.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { pickPeer } from "../../session/pick.ts";
import { checkCertificate } from "../../sign-in/page-check.ts";
import { NO_DELEGATION } from "../../sign-in/view.ts";
import { say } from "../../view/output.ts";
import { oneLine } from "../../view/table.ts";

const POLL_MS = 1_000;

export default class SignInTry extends ClusterCommand {
  static override summary = "Sign in once, and check what people will get.";
  static override description =
    "Prints an address to open in any browser, and waits for up to ten minutes. It then shows the provider's claims, the resulting " +
    "groups, one renewal, the page's certificate and the files' endpoint. It enrols nothing. Choose among several gateways with " +
    "--peer. Exits with 1 if a check fails.";
  static override examples = ["arctic sign-in test", "arctic sign-in test --peer lyon"];

  async run(): Promise<void> {
    const { flags } = await this.parse(SignInTry);
    const { client } = await this.connect({ ...flags, peer: undefined });
    const [{ delegation }, peers] = await Promise.all([client.getSignIn(), client.allPeers()]);
    if (delegation === undefined)
      throw new Failure(EXIT.general, "NOT_FOUND", "there is nothing to test.", { next: NO_DELEGATION });
    const peer = pickPeer(peers, flags.peer ?? delegation.gateways[0]?.peer_id ?? "");
    const page = delegation.gateways.find(({ peer_id }) => peer_id === peer.id)?.url;
    if (page === undefined)
      throw usageFailure(`--peer ${flags.peer} is not in the delegation.`, "See arctic sign-in show.");
    const gateway = peer.is_local ? client : client.viaPeer(peer.id);
    let test = await gateway.createSignInTest();
    const certificate = await checkCertificate(page);
    if (certificate.remedy !== undefined) warn([`${certificate.name}: ${certificate.text}. ${certificate.remedy}`]);
    say(`Open this address in a browser, and sign in:\n  ${test.url}`);
    say(`If the provider shows an error, check that ${page}/callback is registered there.`);
    while (!test.is_finished) {
      await sleep(POLL_MS);
      test = await gateway.getSignInTest(test.id);
    }
    const { claims = {} } = test;
    const checks = [certificate, ...test.checks];
    const claimLines = Object.entries(claims).map(
      ([name, value]) => `  ${oneLine(`${name}: ${JSON.stringify(value)}`)}`,
    );
    this.print(flags, { peer_id: peer.id, claims, checks }, () =>
      [...(claimLines.length > 0 ? ["Claims:", ...claimLines] : []), "Checks:", ...checks.map(checkText)].join("\n"),
    );
    if (checks.some(({ remedy }) => remedy !== undefined)) process.exitCode = EXIT.general;
  }
}

function checkText({ name, text, remedy }: SignInCheck): string {
  const line = `${name.padEnd(12)} ${oneLine(text)}`;
  return remedy === undefined ? `  ✓ ${line}` : `  ✗ ${line}\n${" ".repeat(17)}${oneLine(remedy)}`;
}
