import { gzipSync } from "node:zlib";
import { build } from "esbuild";
import { describe, expect, it } from "vitest";

/** Measures a whole entry point with its dependencies, both minified and gzipped at level 9. */
async function bundled(entryPoint: string) {
  const { outputFiles, metafile } = await build({
    entryPoints: [`packages/${entryPoint}.ts`],
    bundle: true,
    minify: true,
    format: "esm",
    target: "es2022",
    platform: "browser",
    conditions: ["arctic-source"],
    metafile: true,
    write: false,
  });
  const [file] = outputFiles;
  if (file === undefined) throw new Error("esbuild made no file");
  return { bytes: gzipSync(file.contents, { level: 9 }).length, inputs: Object.keys(metafile.inputs) };
}

describe("in a browser", () => {
  it("the part of core that only verifies is at most 16 kB, without zod", async () => {
    const { bytes, inputs } = await bundled("core/src/verify");
    expect(bytes).toBeLessThanOrEqual(16_000);
    expect(inputs.filter((path) => path.includes("/zod/"))).toEqual([]);
  });
  it("all of core is at most 64 kB", async () => {
    const { bytes } = await bundled("core/src/index");
    expect(bytes).toBeLessThanOrEqual(64_000);
  });
  it("a team is at most 96 kB, with its host, core and the channel", async () => {
    const { bytes } = await bundled("team/src/browser");
    expect(bytes).toBeLessThanOrEqual(96_000);
  });
});
