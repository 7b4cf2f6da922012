/** The bundle's entry point. It runs `Main.ts`, and lets `serve` reuse the code that its last start compiled. */
import { CodeCache } from "./process/CodeCache.ts"

// These modules are not imported, because the build would then load them from a chunk. No chunk may be loaded before
// the code cache is installed.
const { createRequire, getCompileCacheDir } = process.getBuiltinModule("node:module")
const { dirname, join } = process.getBuiltinModule("node:path")

// Deno has no compile cache.
const directory = getCompileCacheDir?.()
if (directory !== undefined && process.argv[2] === "serve") {
  const cache = new CodeCache(directory)
  const chunks = join(__dirname, "chunks")
  const { extensions } = createRequire(__filename)
  const usual = extensions[".cjs"] ?? extensions[".js"]
  extensions[".cjs"] = (module, file) => (dirname(file) === chunks ? cache.load(module, file) : usual(module, file))
  process.once("chronik-effect:ready", () => {
    extensions[".cjs"] = usual
    cache.save()
  })
}

void import("./Main.ts")
