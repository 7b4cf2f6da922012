/** The tests that `onEachNode.ts` runs. Vite compiles them, because the oldest Node lacks syntax that the sources use. */
import { defineConfig } from "vitest/config"

export default defineConfig({
  oxc: { target: "node22.19" },
  test: {
    include: ["packages/platform/test/net/TrustStore.test.ts", "test/security/trustStore.test.ts"],
    tags: [{ name: "openssl" }, { name: "java" }],
    setupFiles: ["test/support/assertionSetup.ts"],
    maxWorkers: 1,
    testTimeout: 120_000,
    hookTimeout: 120_000
  }
})
