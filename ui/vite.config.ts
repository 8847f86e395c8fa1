import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { defineConfig, type Plugin } from "vite";

const OUT = "built/pages";
const node = process.env.BELLWETHER_SERVER ?? "http://127.0.0.1:7420";

/** Leaves a compressed copy beside each file: those go into the binary. */
const pack: Plugin = {
  name: "pack",
  apply: "build",
  closeBundle() {
    for (const file of ["index.html", ...readdirSync(join(OUT, "assets")).map((name) => join("assets", name))]) {
      writeFileSync(join(OUT, `${file}.gz`), gzipSync(readFileSync(join(OUT, file)), { level: 9 }));
    }
  },
};

export default defineConfig({
  // The node fills in where it is: a proxy may show it below a path.
  base: "./",
  plugins: [pack],
  build: {
    outDir: OUT,
    // The content security policy allows no `data:`.
    assetsInlineLimit: 0,
    cssTarget: ["chrome123", "firefox120", "safari17.5"],
    license: { fileName: "assets/licenses.txt" },
  },
  server: { proxy: Object.fromEntries(["/api", "/auth", "/graphql"].map((path) => [path, { target: node }])) },
});
