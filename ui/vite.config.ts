import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { defineConfig, type Plugin } from "vite";

const OUT = process.env.BELLWETHER_PAGES ?? "built/pages";
const node = process.env.BELLWETHER_SERVER ?? "http://127.0.0.1:7420";

/** Writes a gzip copy of each output file, to be embedded in the binary. */
const gzipAssets: Plugin = {
  name: "pack",
  apply: "build",
  writeBundle() {
    for (const file of ["index.html", ...readdirSync(join(OUT, "assets")).map((name) => join("assets", name))]) {
      writeFileSync(join(OUT, `${file}.gz`), gzipSync(readFileSync(join(OUT, file)), { level: 9 }));
    }
  },
};

export default defineConfig({
  // Relative URLs: the node fills in the path prefix, which depends on the reverse proxy.
  base: "./",
  plugins: [gzipAssets],
  build: {
    outDir: OUT,
    // The Content Security Policy forbids `data:` URLs.
    assetsInlineLimit: 0,
    cssTarget: ["chrome123", "firefox120", "safari17.5"],
    license: { fileName: "assets/licenses.txt" },
  },
  server: { proxy: Object.fromEntries(["/api", "/auth", "/graphql"].map((path) => [path, { target: node }])) },
});
