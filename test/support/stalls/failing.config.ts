/** Runs `failing.ts`, which belongs to no project. */
import { defineConfig } from "vitest/config"

export default defineConfig({
  test: {
    include: ["test/support/stalls/failing.ts"],
    setupFiles: ["test/support/compileCacheSetup.ts", "test/support/fileSetup.ts"],
    experimental: { viteModuleRunner: false, nodeLoader: false },
    testTimeout: 120_000,
    hookTimeout: 120_000
  }
})
