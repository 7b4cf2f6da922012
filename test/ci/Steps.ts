/** The steps of `.ci/run`. All seeds and numbers of rounds are fixed, so the same code gets the same result. */
import { TARGETS } from "../mutants/Targets.ts"
import type { Part } from "./Part.ts"
import type { ProgramName } from "./Programs.ts"

export interface Step {
  readonly name: string
  /** A Bash command, which runs in the repository's root. */
  readonly command: string
  readonly needs: ReadonlyArray<ProgramName>
  /** Whether the command ends in a call of Vitest, which takes `--shard`. */
  readonly splits?: true
}

export const step = (name: string, command: string, ...needs: ReadonlyArray<ProgramName>): Step => ({
  name,
  command,
  needs
})

const splitting = (whole: Step): Step => ({ ...whole, splits: true })

/** Runs all commands, and fails if any of them does. */
export const each = (...commands: ReadonlyArray<string>): string =>
  `failed=0; ${commands.map((command) => `${command} || failed=1`).join("; ")}; exit $failed`

/** Splits a program that takes `--part` into steps. */
const inParts = (count: number, { name, command, needs }: Step): ReadonlyArray<Step> =>
  Array.from({ length: count }, (_, i) => step(`${name}-${i + 1}`, `${command} --part ${i + 1}/${count}`, ...needs))

/** Many short processes load the sources that `npm test` has compiled. The checks of a user's installation do without this. */
const CACHED = 'export NODE_COMPILE_CACHE="$PWD/node_modules/.cache/test-compile";'
const VITEST = `${CACHED} npm run test:all --`
/** Vitest would load every file to read its tags. A file of shared cases stands for its folder. */
const WITH_FULL_TAG = `$(git grep -lE 'tags:.*"full"' -- '*.ts' ':!test/ci' ':!test/capacity' ':!test/maintenance' ':!*/oldCluster.test.ts' | sed -E '/test.ts$/!s|[^/]*$||')`
const KILL = "npm run kill:cluster -- --seed 1"
const LIBRDKAFKA = 'LIBRDKAFKA_PREFIX="$PROGRAMS_HOME/librdkafka"'
const CONFORMANCE = "npm run conformance -- --nodes 3 --only"
const EXAMPLE_PROGRAMS = ["librdkafka", "compiler", "python"] as const
const LIBRDKAFKA_PROGRAMS = ["compiler", "librdkafka-headers", "python", "java", "openssl"] as const
const SANDBOX_PROGRAMS = ["root", "iproute2", "openssl"] as const
/** The costly parts of the previous release's check, by their step in `--full`. */
const COSTLY_PARTS = { "release-guides": ["guides", "examples"], "release-upgrade": ["upgrade"] }

/** The tests that fill small nodes, by their step in `--full`. */
const CAPACITY_PARTS = {
  "capacity-estimates": "^the estimate",
  "capacity-standalone": "^on 1 small",
  "capacity-cluster-groups": "^on 3 small.* group",
  "capacity-cluster-others": "^on 3 small(?!.* group)"
}

const release = (name: string, flags: ReadonlyArray<string>): Step =>
  step(name, [LIBRDKAFKA, "node test/releases/releases.ts", ...flags].join(" "), ...EXAMPLE_PROGRAMS, "openssl")

const withFlag = (flag: string, values: ReadonlyArray<string>): ReadonlyArray<string> =>
  values.map((value) => `${flag} ${value}`)

/** The steps for every commit. The lanes run side by side, so that steps that wait overlap with steps that compute. */
export const COMMIT_LANES: ReadonlyArray<ReadonlyArray<Step>> = [
  [
    // The README's examples listen on the default ports, so they share a lane with the process tests.
    step("installed", "npm run installed"),
    step("smoke", "npm run smoke"),
    splitting(
      step(
        "process",
        `${VITEST} --project process --project isolated --project testkit --tagsFilter '!full' --maxWorkers 3`,
        "btrfs",
        ...(["root", "chromium", "helm", "java", "kcat", "openssl", "promtool", "pytest", "seaweedfs"] as const)
      )
    ),
    // The examples keep their runner's default timeouts, so they run when the host is least busy.
    step("examples", `${LIBRDKAFKA} npm run examples`, ...EXAMPLE_PROGRAMS)
  ],
  [
    step("types", "npm run typecheck"),
    step("lint", "npm run lint"),
    splitting(step("simulation", `${VITEST} --project simulation --tagsFilter '!full' --maxWorkers 1`)),
    step("kill-cluster", `${CACHED} ${KILL} --light --partitions 6 --stands-ms 3000 --rounds 10`),
    step(
      "kill-services",
      `${CACHED} ${KILL} --light --partitions 6 --rounds 4 --workloads queue,schemas ` +
        "--faults killJobsLeader,killCoordinator,killSchemasLeader,killWorkers"
    ),
    step(
      "kill-topics",
      `${CACHED} ${KILL} --light --rounds 4 --workloads topics ` +
        "--faults scaleConsumers,killConsumer,killEntriesLeader,pauseEntriesCoordinator"
    ),
    step("fallbacks", "npm run test:platforms -- fallbacks"),
    step("manual", "npm run manual", "openssl"),
    release("release", withFlag("--except", Object.values(COSTLY_PARTS).flat())),
    step("simulate", `${CACHED} npm run simulate -- --runs 200 --from 1000 --processes 1`),
    step("simulate-server", `${CACHED} npm run simulate:server -- --runs 12 --from 1000 --processes 1`),
    step(
      "simulate-recovery",
      each(
        `${CACHED} npm run simulate:recovery -- --runs 12 --from 1`,
        // The plan must name a topic that was recreated before a move to new disks.
        "npm run simulate:recovery -- --steps write:118,write:156,delete:118,undelete:418,move:489,restore-at:870"
      )
    )
  ]
]

/** Returns one machine's share of `npm test` and the lanes: a part of each Vitest step's files, and some of the other steps. */
export function shardOf({ part, count }: Part): ReadonlyArray<ReadonlyArray<Step>> {
  const [first = [], ...others] = COMMIT_LANES
  const lanes = [[splitting(step("test", "npm test --")), ...first], ...others]
  const whole = lanes.flat().filter(({ splits }) => !splits)
  return lanes.map((lane) =>
    lane.flatMap((one) => {
      if (one.splits) return { ...one, command: `${one.command} --shard ${part}/${count}` }
      return whole.indexOf(one) % count === part - 1 ? one : []
    })
  )
}

/** The steps that `--full` adds. They run one at a time. */
export const FULL_STEPS: ReadonlyArray<Step> = [
  step(
    "costly-tests",
    `${VITEST} --project '!simulation' --tagsFilter full --maxWorkers 1 ${WITH_FULL_TAG}`,
    ...([
      "root",
      "btrfs",
      "chromium",
      "go",
      "helm",
      "otelcol",
      "prometheus",
      "promtool",
      "minio",
      "garage",
      "seaweedfs"
    ] as const)
  ),
  step("costly-simulations", `${VITEST} --project simulation --tagsFilter full ${WITH_FULL_TAG}`),
  step("old-cluster", `${VITEST} --tagsFilter full test/endurance/oldCluster.test.ts`, "chromium"),
  step("maintenance", `${VITEST} --tagsFilter full test/maintenance`),
  ...Object.entries(CAPACITY_PARTS).map(([name, pattern]) =>
    step(name, `${VITEST} --tagsFilter full test/capacity -t '${pattern}'`)
  ),
  step("installed-projects", "npm run installed -- --projects"),
  ...Object.entries(COSTLY_PARTS).map(([name, parts]) => release(name, withFlag("--only", parts))),
  step(
    "seeds",
    each(
      "npm run simulate -- --runs 2000 --from 2000",
      "npm run simulate:server -- --runs 100 --from 2000",
      "npm run simulate:server -- --runs 12 --from 3000 --set archives=true",
      "npm run simulate:server -- --runs 12 --from 4000 --set tiers=true",
      "npm run simulate:server -- --runs 20 --from 1 --set forks=true",
      "npm run simulate:server -- --runs 30 --from 5000 --set aged=true",
      "npm run simulate:server -- --runs 50 --from 7000 --set catchesUp=true",
      "npm run simulate:server -- --runs 30 --from 8000 --set timedFaults=10 --set operatorFaults=false",
      "npm run simulate:server -- --runs 100 --from 9000 --set lasting=true",
      "npm run simulate:storage -- --seed 2000 --seeds 500",
      "SEEDS=50 npm run test:all -- firstBatches"
    )
  ),
  step("recovery-seeds", "npm run simulate:recovery -- --runs 300 --from 1000"),
  step("sweep-appends", "node test/durability/crashEverywhere.ts --points 2000"),
  step("sweep-compaction", "node test/durability/cleanEverywhere.ts --points 2000"),
  step("sweep-salvage", "node test/durability/salvageEverywhere.ts 0"),
  step(
    "kills",
    each(
      `${KILL} --rounds 20`,
      `${KILL} --rounds 20 --workloads producers,groups --recovery-ms 60000`,
      `${KILL} --rounds 10 --workloads schemas`,
      `${KILL} --rounds 14 --workloads topics`,
      "npm run kill:queue -- --seed 1 --rounds 10"
    )
  ),
  step("pauses", "npm run pauses", "root", "iproute2", "java", "python"),
  step("everything", "npm run everything -- --seed 1 --rounds 40", "seaweedfs"),
  ...["cluster", "standalone", "dev"].map((site) =>
    step(`zoo-${site}`, `node --no-warnings test/zoo/zoo.ts ${site}`, "java", "kcat", "promtool")
  ),
  step("situations", "node --no-warnings test/situations/situations.ts", "java", "pytest"),
  step("latency", "node --no-warnings test/latency/latency.ts", "kcat"),
  step("drills", "npm run drill -- --rounds 20", "seaweedfs"),
  step("drills-minio", "npm run drill -- --rounds 5 --store minio", "minio"),
  step("drills-versioned", "npm run drill -- --rounds 5 --versioning", "seaweedfs"),
  step("drills-minio-versioned", "npm run drill -- --rounds 5 --store minio --versioning", "minio"),
  step(
    "clients",
    `${CONFORMANCE} kafkajs,platformatic,kcat,confluent-javascript,kafka-python-2.0,kafka-python-3.0,aiokafka,` +
      "confluent-kafka,franz-go,sarama,kafka-go,logins",
    ...([...LIBRDKAFKA_PROGRAMS, "kcat", "go"] as const)
  ),
  ...["java-3.9", "java-4.4"].map((suite) => step(suite, `${CONFORMANCE} ${suite}`, "java")),
  step("kafka-tests", "npm run conformance -- --only kafka-tests", "java"),
  step("debezium", `${CONFORMANCE} debezium`, "java", "postgresql"),
  ...["flink", "spring-kafka"].map((suite) => step(suite, `${CONFORMANCE} ${suite}`, "java")),
  ...["librdkafka", "librdkafka-consumer"].flatMap((suite) =>
    inParts(2, step(suite, `${CONFORMANCE} ${suite}`, ...LIBRDKAFKA_PROGRAMS))
  ),
  step(
    "schemas",
    each("npm run clients:schemas", "npm run oracle:avro", "node test/schemas/protobufCorpus.ts /usr/share/grpc-proto"),
    ...(["python", "go", "java", "protoc"] as const)
  ),
  step(
    "oracle",
    each(
      ...[
        "--seeds 2",
        "--nodes 3",
        "--access",
        "--access --scram",
        "--listeners",
        "--states",
        "--states --nodes 3"
      ].map((f) => `npm run oracle -- ${f}`)
    ),
    "java"
  ),
  step("queue-kafka", "npm run test:queue:kafka", "java"),
  step("topics-kafka", "npm run test:topics:kafka", "java"),
  // With an even seed, `mirror` keeps running through the cutover.
  ...["4.4.0", "3.9.2", "2.8.2", "chronik", "2.1.1"].map((source, i) =>
    step(`mirror-${source}`, `npm run test:mirror:kafka -- --kafka ${source} --seed ${i + 1}`, "java")
  ),
  step("platforms", "npm run test:platforms -- node oldest bun deno arm64 windows", "qemu", "wine"),
  step("surroundings", "node test/install/surroundings.ts"),
  step("image", "npm run test:image", ...SANDBOX_PROGRAMS, "mmdebstrap", "buildah"),
  step("systemd", "npm run test:systemd", ...SANDBOX_PROGRAMS, "mmdebstrap", "systemd"),
  step("chart", "npm run test:chart", ...SANDBOX_PROGRAMS, "helm", "kubectl", "etcd", "kubernetes")
]

/** The steps of `--weekly`. They test the tests, so they do not gate a release. */
export const WEEKLY_STEPS: ReadonlyArray<Step> = [
  step("mutations", `${CACHED} npm run simulate:mutations`),
  ...inParts(3, step("server-mutations", `${CACHED} npm run simulate:mutations -- --server`)),
  ...Object.keys(TARGETS).map((target) => step(`mutants-${target}`, `npm run mutants -- ${target}`))
]

export const STEPS: ReadonlyArray<Step> = [...COMMIT_LANES.flat(), ...FULL_STEPS, ...WEEKLY_STEPS]
