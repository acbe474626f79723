import { createHash } from "node:crypto";
import { createSocket } from "node:dgram";
import { connect } from "node:net";

/**
 * A client for the test server. `tcp ADDRESS BYTES` and `udp ADDRESS COUNT [PORT]` print one JSON line, whose
 * `outcome` is `answered` or an error code. `steady ADDRESS` sends datagrams and prints a line for each answer. On
 * SIGTERM it prints how many datagrams were lost.
 */

const [protocol, address = "", count = "0", port = "9001"] = process.argv.slice(2);
const LIMIT_MS = 8_000;

if (protocol === "tcp") fetchOverTcp();
else if (protocol === "steady") askSteadily();
else askOverUdp();

function fetchOverTcp(): void {
  const socket = connect({ host: address, port: 9000 });
  const chunks: Buffer[] = [];
  socket.setTimeout(LIMIT_MS, () => finish({ outcome: "TIMEOUT" }));
  socket.on("error", (error: NodeJS.ErrnoException) => finish({ outcome: error.code }));
  socket.on("connect", () => socket.write(`${count}\n`));
  socket.on("data", (chunk: Buffer) => chunks.push(chunk));
  socket.on("end", () => {
    const all = Buffer.concat(chunks);
    const at = all.indexOf(10);
    const body = all.subarray(at + 1, -32);
    const isWhole = createHash("sha256").update(body).digest().equals(all.subarray(-32));
    finish({
      outcome: isWhole ? "answered" : "DAMAGED",
      seen: all.subarray(0, at).toString("utf8"),
      bytes: body.length,
    });
  });
}

function askOverUdp(): void {
  const socket = createSocket(address.includes(":") ? "udp6" : "udp4");
  const wanted = Number(count);
  const answers = new Set<string>();
  socket.on("error", (error: NodeJS.ErrnoException) => finish({ outcome: error.code }));
  socket.on("message", (message) => {
    const [seen = "", number = ""] = message.toString("utf8").split(" ");
    answers.add(number);
    if (answers.size === wanted) finish({ outcome: "answered", seen, answers: answers.size });
  });
  // A connected socket receives the kernel's ICMP errors.
  socket.connect(Number(port), address, () => {
    for (let number = 0; number < wanted; number++) socket.send(String(number));
  });
  setTimeout(() => finish({ outcome: "TIMEOUT", answers: answers.size }), 3_000);
}

function askSteadily(): void {
  const socket = createSocket("udp4");
  let sent = 0;
  let answers = 0;
  socket.on("error", () => {});
  socket.on("message", () => {
    answers += 1;
    process.stdout.write("answer\n");
  });
  socket.connect(Number(port), address, () => {
    const timer = setInterval(() => {
      sent += 1;
      socket.send(String(sent), () => {});
    }, 20);
    process.stdout.write("sending\n");
    process.once("SIGTERM", () => {
      clearInterval(timer);
      setTimeout(() => finish({ outcome: "ended", sent, lost: sent - answers }), 1_000);
    });
  });
}

function finish(result: Record<string, unknown>): void {
  process.stdout.write(`${JSON.stringify(result)}\n`, () => process.exit(0));
}
