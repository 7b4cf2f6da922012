/**
 * The folder of a test file decides its project. `npm test` runs unit, unit-isolated and smoke, which need only Node.
 * `npm run test:all` adds the others. The files of a project share workers, which load and optimize the sources once.
 */
import { globSync, readFileSync } from "node:fs"
import { defineConfig } from "vitest/config"
import { addProgramsToPath, isPresent, maySkip, PROGRAMS, TEST_PROGRAMS } from "./test/ci/Programs.ts"
import { isolateFromAws } from "./test/support/AwsIsolation.ts"
import ClustersFirst from "./test/support/ClustersFirst.ts"
import ClosingLine from "./test/support/closingLine.ts"

/** Tests that open no socket, start no process and change no global state. */
const UNIT = [
  "packages/{core,schemas}/test/**/*.test.ts",
  "packages/client/test/{health,jobs,letters,produce,share}/*.test.ts",
  "packages/client/test/consume/{GroupLagTimes,Reader,Membership}.test.ts",
  "packages/client/test/admin/{AskingFirst,ConfigPreview,GroupPositions,GroupReader,GroupStates,LogOffsets,MemberAdmin,MergedRequests,Permitted,Visibility}.test.ts",
  "packages/client/test/connection/{FrameAssembler,Rehearsal,Silence,retrying}.test.ts",
  "packages/plans/test/{engine/*,kinds/{CopiedOffsets,LossEffects,Losses,ReleasedRecords,SchemaAccess,restores}}.test.ts",
  "packages/queue/test/{mover,sender,worker}/*.test.ts",
  "packages/testkit/test/rules/*.test.ts",
  "packages/transfer/test/{archive/Documents,import/{DiskSpace,Holdings,Omissions}}.test.ts",
  "packages/platform/test/terminal/*.test.ts",
  "packages/server/test/{admin/{access/*,http/{Guard,RequestPlaces}},peer/PeerAuthentication}.test.ts",
  "packages/server/test/{access,security/{logins,ports}}/*.test.ts",
  "packages/server/test/archive/{{proof,timeline,upload}/*,tier/TierRetention}.test.ts",
  "packages/server/test/{actor,cluster,coordinator,handlers,metadata,progress,quota,registry,replication,restore,share,storage}/**/*.test.ts",
  "packages/embedded/test/GeneratedKeys.test.ts",
  "packages/cli/test/{args,render,commands/run,settings}/**/*.test.ts",
  "test/{manual,tidy}/**/*.test.ts"
]
/** Unit tests that need their own modules: the first expects unused CRC memory, and the others call `vi.mock`. */
const UNIT_ISOLATED = [
  "packages/core/test/base/Crc32c.test.ts",
  "packages/server/test/io/disk/FileSyncs.test.ts",
  "packages/server/test/security/Users.test.ts"
]
/** A real broker and a real client. */
const SMOKE = ["test/smoke/**/*.test.ts"]
/** The test kit, share groups and the queue library, from source. Their brokers run inside the test process. */
const TEST_KIT = [
  "packages/testkit/test/*.test.ts",
  "packages/queue/test/withBroker/*.test.ts",
  "packages/topics/test/*.test.ts",
  "test/share/*.test.ts"
]
/** The longest model and crash tests of single modules. They run with the simulators, so that `npm test` stays quick. */
const MODELS = [
  "packages/core/test/{group/consumer/ConsumerModel,protocol/RoundTrip,controller/Scale}.test.ts",
  "packages/schemas/test/*/{Soundness,BadInput}.test.ts",
  "packages/server/test/storage/*/{PartitionStoreModel,DirectWriteRestarts,FlusherCrash,WalCrash}.test.ts"
]
/** The simulators and the crash-at-every-write tests: virtual time, simulated disks and fixed seeds. */
const SIMULATION = ["test/simulation/**/*.test.ts", "test/durability/*Everywhere.test.ts", ...MODELS]
/** All other tests. They use real sockets, disks and processes, and some need programs such as kcat or Chromium. */
const PROCESS = ["packages/*/test/**/*.test.ts", "test/**/*.test.ts"]
/** Sample projects for other test runners, which `npm run installed -- --projects` runs. */
const NO_TESTS = ["**/node_modules/**", "test/install/projects/**"]
const NOT_PROCESS = [...UNIT, ...UNIT_ISOLATED, ...SMOKE, ...SIMULATION, ...NO_TESTS]
/** A test kit or process test gets a process of its own if it changes or measures that process, or has the comment `@isolated`. */
const PROCESS_WIDE =
  /@isolated|stubEnv|stubGlobal|useFakeTimers|process\s*\.(env\S* = |chdir|memoryUsage|getActive)|\/proc\/self|setFlagsFrom|"worker"/
const ISOLATED = globSync(PROCESS, { cwd: import.meta.dirname, exclude: NOT_PROCESS }).filter((file) =>
  PROCESS_WIDE.test(readFileSync(`${import.meta.dirname}/${file}`, "utf8"))
)

addProgramsToPath()
isolateFromAws()
const missing = maySkip() ? TEST_PROGRAMS.filter((name) => !isPresent(PROGRAMS[name])) : []
const tags = [
  { name: "full", description: "Too costly for every commit. `.ci/run --full` runs it." },
  ...TEST_PROGRAMS.map((name) => ({
    name,
    description: `Needs ${name}.`,
    ...(missing.includes(name) && { skip: true })
  }))
]

const shared = {
  // These limits only catch hangs. No test may depend on the speed of the host.
  testTimeout: 120_000,
  hookTimeout: 120_000,
  expect: { poll: { timeout: 30_000 } },
  setupFiles: ["compileCache", "seed", "assertion", "file"].map((name) => `test/support/${name}Setup.ts`)
}
/** Node loads the sources itself. Vite's module runner, which `vi.mock` needs, turns every use of an import into a getter call. */
const native = { ...shared, experimental: { viteModuleRunner: false, nodeLoader: false } }
const bundled = { ...native, testTimeout: 240_000, globalSetup: ["test/support/bundleSetup.ts"] }
/** A worker that runs many brokers has a large heap. By default, V8 would collect all of it after every 64 MB of new buffers. */
const longLived = {
  isolate: false,
  execArgv: ["--external-memory-accounted-in-global-limit", "--heap-growing-percent=200", "--min-semi-space-size=32"]
}

export default defineConfig({
  test: {
    tags,
    maxWorkers: 2,
    sequence: { sequencer: ClustersFirst },
    reporters: ["default", new ClosingLine(missing)],
    projects: [
      { test: { ...native, ...longLived, name: "unit", include: UNIT, exclude: [...UNIT_ISOLATED, ...MODELS] } },
      { test: { ...shared, name: "unit-isolated", include: UNIT_ISOLATED } },
      { test: { ...native, name: "smoke", include: SMOKE } },
      { test: { ...native, ...longLived, name: "testkit", include: TEST_KIT, exclude: ISOLATED } },
      // The longest of these tests computes for about a minute.
      { test: { ...native, ...longLived, name: "simulation", include: SIMULATION, testTimeout: 600_000 } },
      {
        test: {
          ...bundled,
          ...longLived,
          name: "process",
          include: PROCESS,
          exclude: [...NOT_PROCESS, ...TEST_KIT, ...ISOLATED]
        }
      },
      { test: { ...bundled, name: "isolated", include: ISOLATED } }
    ]
  }
})
