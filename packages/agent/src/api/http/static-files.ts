import { readFileSync } from "node:fs";
import { join } from "node:path";

/** A file of the dashboard. */
export interface StaticFile {
  /** Compressed with gzip. */
  readonly bytes: Uint8Array;
  readonly headers: Readonly<Record<string, string>>;
}

const TYPES: Readonly<Record<string, string>> = {
  html: "text/html; charset=utf-8",
  js: "text/javascript; charset=utf-8",
  css: "text/css; charset=utf-8",
  svg: "image/svg+xml",
};

/** The page runs and loads nothing that does not come from this agent, and no other page can embed it. */
const SECURITY = {
  "content-security-policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self'; form-action 'none'; base-uri 'none'; frame-ancestors 'none'",
  "cross-origin-opener-policy": "same-origin",
  "cross-origin-resource-policy": "same-origin",
  "referrer-policy": "no-referrer",
  "x-content-type-options": "nosniff",
};

/** The names of the built files contain their hashes, so browsers may keep them. The page itself names the current ones. */
const IMMUTABLE = "public, max-age=31536000, immutable";

/** Reads files from the folder of the built dashboard, each once. */
export class StaticFiles {
  readonly #folder: string;
  readonly #fileByName = new Map<string, StaticFile | undefined>();

  constructor(folder: string) {
    this.#folder = folder;
  }

  /** The file that a path of the dashboard names, or `undefined`. */
  at(path: string): StaticFile | undefined {
    const name = path === "/" ? "index.html" : /^\/dashboard\/([a-z]+-[A-Za-z0-9]+\.[a-z]+)$/.exec(path)?.[1];
    if (name === undefined) return undefined;
    if (!this.#fileByName.has(name)) {
      const file = this.#read(name);
      // Names that do not exist must not use up memory.
      if (file === undefined) return undefined;
      this.#fileByName.set(name, file);
    }
    return this.#fileByName.get(name);
  }

  #read(name: string): StaticFile | undefined {
    try {
      const headers = {
        ...SECURITY,
        "content-type": TYPES[name.slice(name.lastIndexOf(".") + 1)] ?? "application/octet-stream",
        "content-encoding": "gzip",
        "cache-control": name === "index.html" ? "no-cache" : IMMUTABLE,
      };
      return { bytes: readFileSync(join(this.#folder, `${name}.gz`)), headers };
    } catch {
      return undefined;
    }
  }
}
