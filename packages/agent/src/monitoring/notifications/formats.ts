/** Turns a message into the request that each chat service expects, and recognises the services by their URLs. Pure. */
import type { WebhookFormat } from "../../base/config/settings.ts";
import { type Message, type Quoting, textOf } from "./message.ts";

export interface Webhook {
  readonly url: string;
  readonly format: WebhookFormat;
}

export interface Post {
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

/** The first match wins. Discord offers Slack's format under `/slack`. */
const FORMAT_BY_URL: readonly (readonly [WebhookFormat, RegExp])[] = [
  ["slack", /^hooks\.slack(-gov)?\.com\/services\/|\/api\/(v\d+\/)?webhooks\/\d+\/[^/]+\/slack$/],
  ["discord", /\/api\/(v\d+\/)?webhooks\/\d+\/[^/]+$/],
  ["mattermost", /\/hooks\/[a-z0-9]{26}$/],
  ["teams", /\/workflows\/[^/]+\/triggers\/manual\/paths\/invoke$/],
  ["google-chat", /\/v1\/spaces\/[^/]+\/messages$/],
  ["ntfy", /^ntfy\.[^/]+\/[\w-]+$/],
];

export function formatOf(url: string): WebhookFormat {
  const { hostname, pathname } = new URL(url);
  const place = hostname + pathname.replace(/\/$/, "");
  return FORMAT_BY_URL.find(([, pattern]) => pattern.test(place))?.[0] ?? "json";
}

const PLAIN: Quoting = { delimiter: "", escapes: {} };
/** Markup has no effect in inline code, which only a backquote ends. */
const CODE: Quoting = { delimiter: "`", escapes: { "`": "'" } };
/** Slack reads `<…>` as a mention or a link even in code. Services that accept Slack's format read `@name` as a mention. */
const SLACK_CODE: Quoting = {
  delimiter: "`",
  escapes: { ...CODE.escapes, "&": "&amp;", "<": "&lt;", ">": "&gt;", "@": "@\u200b" },
};
/** Mattermost and Google Chat read `<…>` as Slack does, but would display `&lt;` in code. */
const BRACKETLESS_CODE: Quoting = { delimiter: "`", escapes: { ...CODE.escapes, "<": "‹", ">": "›", "@": "@\u200b" } };

const DISCORD_SUPPRESS_EMBEDS = 4;

export function postOf({ url, format }: Webhook, message: Message): Post {
  switch (format) {
    case "json":
      return jsonPost(url, jsonBody(message));
    // https://docs.slack.dev/messaging/sending-messages-using-incoming-webhooks
    case "slack":
      return jsonPost(url, { text: textOf(message, SLACK_CODE), unfurl_links: false });
    // https://developers.mattermost.com/integrate/webhooks/incoming/
    // https://developers.google.com/workspace/chat/format-messages
    case "mattermost":
    case "google-chat":
      return jsonPost(url, { text: textOf(message, BRACKETLESS_CODE) });
    case "discord":
      return discordPost(url, message);
    // The same kind of URL also starts workflows that read the events, so the body keeps them.
    case "teams":
      return jsonPost(url, { ...jsonBody(message), type: "message", attachments: [adaptiveCard(message)] });
    case "ntfy":
      return ntfyPost(url, message);
  }
}

function jsonPost(url: string, body: object): Post {
  return { url, headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
}

/** Has `text` for receivers that accept Slack's format, and the same events as data for programs. */
function jsonBody(message: Message): object {
  return { text: textOf(message, SLACK_CODE), unfurl_links: false, ...message };
}

/** https://docs.discord.com/developers/resources/webhook#execute-webhook */
function discordPost(url: string, message: Message): Post {
  const confirmed = new URL(url);
  // Without `wait`, Discord reports success even if it does not store the message.
  confirmed.searchParams.set("wait", "true");
  const body = { content: textOf(message, CODE), allowed_mentions: { parse: [] }, flags: DISCORD_SUPPRESS_EMBEDS };
  return jsonPost(confirmed.href, body);
}

/** A TextRun has no Markdown: https://learn.microsoft.com/adaptive-cards/schema-explorer/text-run */
function adaptiveCard(message: Message): object {
  const body = textOf(message, PLAIN)
    .split("\n")
    .map((text) => ({ type: "RichTextBlock", inlines: [{ type: "TextRun", text }] }));
  const $schema = "http://adaptivecards.io/schemas/adaptive-card.json";
  return {
    contentType: "application/vnd.microsoft.card.adaptive",
    contentUrl: null,
    content: { $schema, type: "AdaptiveCard", version: "1.2", body },
  };
}

/** https://docs.ntfy.sh/publish/ */
function ntfyPost(url: string, message: Message): Post {
  const isUrgent = message.events.some(({ status, severity }) => status !== "ended" && severity === "failing");
  const headers = { "content-type": "text/plain; charset=utf-8", ...(isUrgent && { "x-priority": "high" }) };
  return { url, headers, body: textOf(message, PLAIN) };
}
