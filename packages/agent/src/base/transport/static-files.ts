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

/** These headers let the page load and run only this agent's files, and keep other pages from embedding it. */
const SECURITY = {
  "content-security-policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self'; form-action 'none'; base-uri 'none'; frame-ancestors 'none'",
  "cross-origin-opener-policy": "same-origin",
  "cross-origin-resource-policy": "same-origin",
  "referrer-policy": "no-referrer",
  "x-content-type-options": "nosniff",
};

/** Built files have a hash in their names, so browsers may cache them. The page refers to the current names. */
const IMMUTABLE = "public, max-age=31536000, immutable";

/** Reads and caches the files of a built page: the dashboard, or the sign-in page. */
export class StaticFiles {
  readonly #folder: string;
  readonly #assetPath: RegExp;
  readonly #fileByName = new Map<string, StaticFile | undefined>();

  /** @param assets the URL path of the folder with every file except the page itself */
  constructor(folder: string, assets = "/dashboard/") {
    this.#assetPath = new RegExp(`^${assets}([a-z]+-[A-Za-z0-9]+\\.[a-z]+)$`);
    this.#folder = folder;
  }

  /** Returns the file at a URL path, or `undefined`. */
  at(path: string): StaticFile | undefined {
    const name = path === "/" ? "index.html" : this.#assetPath.exec(path)?.[1];
    if (name === undefined) return undefined;
    if (!this.#fileByName.has(name)) {
      const file = this.#read(name);
      // Do not cache misses: requests for arbitrary names would use up memory.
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
