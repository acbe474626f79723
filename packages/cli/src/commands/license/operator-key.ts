import { createSecret } from "@arctic/client";
import { base64urlFromBytes, nobleCrypto, operatorKeyFrom } from "@arctic/core";
import { configPathOf, readConfig, writeConfig } from "../../config/config-file.ts";
import { usageFailure } from "../../host/failure.ts";
import { operatorKeyText } from "../../license/operator-key.ts";
import { BaseCommand } from "../../oclif/base-command.ts";
import { say } from "../../view/output.ts";
import { fields } from "../../view/table.ts";

export default class LicenseOperatorKey extends BaseCommand {
  static override summary = "Create an operator key, to recover a cluster with its license.";
  static override description =
    "Use it if the first secret of a cluster was lost or stolen. Put the key into a license with arctic license renew " +
    "--operator-key, and install it with arctic license update. The configuration then uses the new operator. The secret is " +
    "printed once and saved in the configuration.";
  static override examples = ["arctic license operator-key"];

  async run(): Promise<void> {
    const { flags } = await this.parse(LicenseOperatorKey);
    const path = configPathOf(flags);
    const config = readConfig(path);
    if (config.license_operator !== undefined)
      throw usageFailure(
        `${path} already has an unused operator key, ${config.license_operator.client_id}.`,
        "Put that key into a license, or delete license_operator from the file.",
      );
    const client_secret = createSecret(nobleCrypto);
    const key = operatorKeyFrom(nobleCrypto, client_secret, { now: Date.now() });
    const { clientId: client_id } = key;
    writeConfig(path, { ...config, license_operator: { client_id, client_secret } });
    const operator_key = operatorKeyText({ client_id, public_key: base64urlFromBytes(key.publicKey) });
    this.print(flags, { client_id, client_secret, operator_key, config: path }, () =>
      fields([
        ["client", client_id],
        ["secret", client_secret],
        ["operator key", operator_key],
      ]),
    );
    say(`The secret is saved in ${path} and not shown again. The operator key is not secret.`);
  }
}
