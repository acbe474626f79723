/** Compares the answers for names that Arctic was not told about with those that a site without Arctic gets. */
import { type Gateway, PROVIDER_DNS, WEB } from "../model/layout.ts";
import type { Sites } from "../sites.ts";

const ZONE = [
  "--local=/#/",
  `--address=/example.org/${WEB[4]}`,
  `--host-record=www.example.net,${WEB[4]},${WEB[6]}`,
  "--mx-host=example.net,www.example.net",
  "--cname=shop.example.net,www.example.net",
  `--host-record=other.internal,${WEB[4]}`,
];
const QUESTIONS = [
  "a.example.org A",
  "www.example.net AAAA",
  "example.net MX",
  "shop.example.net A +tcp",
  "missing.example.net A",
  "other.internal A",
  "part-a A",
  `-x ${WEB[4]}`,
].flatMap((question) => question.split(" "));

export async function startProviderDns(sites: Sites): Promise<void> {
  const options = ["-d", "-C", "/dev/null", "-R", "-h", "--bind-interfaces", `--listen-address=${PROVIDER_DNS}`];
  await sites.start("wire", "dnsmasq", ...options, ...ZONE).waitFor(/started, version/);
}

export async function wrongPublicAnswersAt(sites: Sites, gateway: Gateway): Promise<string[]> {
  const answersAt = async (place: Gateway | "wire", ...server: string[]) => {
    const dig = ["dig", "+tries=2", "+time=1", "+noall", "+comments", "+answer", ...server, ...QUESTIONS];
    const output = await sites.inside(place, ...dig).catch((error: Error) => error.message);
    return output.match(/status: \w+|\bIN\s.*/g)?.join(", ") ?? output;
  };
  const [seen, expected] = await Promise.all([
    answersAt(gateway, "-p", "61053", "@127.0.0.1"),
    answersAt("wire", `@${PROVIDER_DNS}`),
  ]);
  return seen === expected ? [] : [`for public names, the resolver of ${gateway} answers ${seen}, not ${expected}`];
}
