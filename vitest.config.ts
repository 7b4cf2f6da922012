import { defineConfig } from "vitest/config"
import ClosingLine from "./test/support/closingLine.ts"

/** These change no global state and leave nothing running, so they can share a process and load the sources once. */
const UNITS = [
  "packages/core/test/**/*.test.ts",
  "packages/server/test/{actor,cluster,coordinator,handlers,metadata,quota,replication,storage}/**/*.test.ts",
  "packages/cli/test/{args,render,settings}/**/*.test.ts",
  "test/simulation/{check,kernel,workload}/**/*.test.ts",
  "test/tidy/**/*.test.ts"
]
/** These need modules of their own: the first expects unused CRC memory, and the others call `vi.mock`, which needs Vite's module runner. */
const OWN_MODULES = [
  "packages/core/test/base/Crc32c.test.ts",
  "packages/server/test/io/FileSyncs.test.ts",
  "packages/server/test/security/Users.test.ts"
]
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
      { test: { ...native, name: "units", include: UNITS, exclude: OWN_MODULES, isolate: false } },
      { test: { ...shared, name: "own modules", include: OWN_MODULES } },
      {
        test: {
          ...native,
          name: "broker",
          include: ["packages/*/test/**/*.test.ts", "test/**/*.test.ts"],
          exclude: [...UNITS, ...OWN_MODULES, ...NO_TESTS]
        }
      }
    ]
  }
})
