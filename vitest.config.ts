import { defineConfig } from "vitest/config"
import ClosingLine from "./test/support/closingLine.ts"

const CORE = ["packages/core/test/**/*.test.ts"]
/** These call `vi.mock`, which needs Vite's module runner. */
const MOCKING = ["packages/server/test/io/FileSyncs.test.ts", "packages/server/test/security/Users.test.ts"]
/** Projects of users, for other test runners: `npm run installed` runs them. */
const NO_TESTS = ["**/node_modules/**", "test/install/projects/**"]

const shared = {
  // A limit for what hangs, not a measure: tests that start brokers share two cores.
  testTimeout: 120_000,
  hookTimeout: 120_000,
  expect: { poll: { timeout: 30_000 } },
  setupFiles: ["test/support/seedSetup.ts"]
}
/** Node loads the sources itself. Vite's module runner turns every use of an import into a getter call. */
const native = { ...shared, experimental: { viteModuleRunner: false, nodeLoader: false } }

export default defineConfig({
  test: {
    maxWorkers: 2,
    globalSetup: "test/support/bundleSetup.ts",
    reporters: ["default", new ClosingLine()],
    projects: [
      // The core is pure, so its test files can share a process.
      { test: { ...native, name: "core", include: CORE, isolate: false } },
      { test: { ...shared, name: "mocking", include: MOCKING } },
      {
        test: {
          ...native,
          name: "broker",
          include: ["packages/*/test/**/*.test.ts", "test/**/*.test.ts"],
          exclude: [...CORE, ...MOCKING, ...NO_TESTS]
        }
      }
    ]
  }
})
