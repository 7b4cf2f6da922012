/**
 * The folder of a test file decides its project. `npm test` runs unit, unit-isolated and smoke, which need only Node.
 * `npm run test:all` adds simulation and process.
 */
import { defineConfig } from "vitest/config"
import ClustersFirst from "./test/support/ClustersFirst.ts"
import ClosingLine from "./test/support/closingLine.ts"

/** Tests that open no socket, start no process and change no global state. They share a worker, which loads the sources once. */
const UNIT = [
  "packages/{core,schemas}/test/**/*.test.ts",
  "packages/server/test/{actor,cluster,coordinator,handlers,metadata,quota,registry,replication,storage}/**/*.test.ts",
  "packages/cli/test/{args,render,settings}/**/*.test.ts",
  "test/tidy/**/*.test.ts"
]
/** Unit tests that need their own modules: the first expects unused CRC memory, and the others call `vi.mock`. */
const UNIT_ISOLATED = [
  "packages/core/test/base/Crc32c.test.ts",
  "packages/server/test/io/FileSyncs.test.ts",
  "packages/server/test/security/Users.test.ts"
]
/** A real broker and a real client. */
const SMOKE = ["test/smoke/**/*.test.ts"]
/** The test kit, share groups and the queue library, from source. Their brokers run inside the test process. */
const TEST_KIT = ["test/{testkit,queue,share}/**/*.test.ts"]
/** The simulators and the crash-at-every-write tests: virtual time, simulated disks and fixed seeds. */
const SIMULATION = ["test/simulation/**/*.test.ts", "test/durability/*Everywhere.test.ts"]
/** All other tests. They use real sockets, disks and processes, and some need programs such as kcat or Chromium. */
const PROCESS = ["packages/*/test/**/*.test.ts", "test/**/*.test.ts"]
/** Sample projects for other test runners, which `npm run installed` runs. */
const NO_TESTS = ["**/node_modules/**", "test/install/projects/**"]

const shared = {
  // These limits only catch hangs. No test may depend on the speed of the host.
  testTimeout: 120_000,
  hookTimeout: 120_000,
  expect: { poll: { timeout: 30_000 } },
  setupFiles: ["test/support/compileCacheSetup.ts", "test/support/seedSetup.ts", "test/support/assertionSetup.ts"]
}
/** Node loads the sources itself. Vite's module runner, which `vi.mock` needs, turns every use of an import into a getter call. */
const native = { ...shared, experimental: { viteModuleRunner: false, nodeLoader: false } }

export default defineConfig({
  test: {
    maxWorkers: 2,
    sequence: { sequencer: ClustersFirst },
    reporters: ["default", new ClosingLine()],
    projects: [
      { test: { ...native, name: "unit", include: UNIT, exclude: UNIT_ISOLATED, isolate: false } },
      { test: { ...shared, name: "unit-isolated", include: UNIT_ISOLATED } },
      { test: { ...native, name: "smoke", include: SMOKE } },
      { test: { ...native, name: "testkit", include: TEST_KIT } },
      // The longest of these tests computes for about a minute. A shared worker optimizes the server's code only once.
      { test: { ...native, name: "simulation", include: SIMULATION, isolate: false, testTimeout: 600_000 } },
      {
        test: {
          ...native,
          name: "process",
          include: PROCESS,
          testTimeout: 240_000,
          exclude: [...UNIT, ...UNIT_ISOLATED, ...SMOKE, ...TEST_KIT, ...SIMULATION, ...NO_TESTS],
          globalSetup: "test/support/bundleSetup.ts"
        }
      }
    ]
  }
})
