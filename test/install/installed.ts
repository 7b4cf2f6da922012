/**
 * `npm run installed`: the package as its users install it, from git and from the packed file.
 * With `--projects`, it runs inside the projects of `projects/` instead, which stand for the ways in which people load it.
 *
 * Nothing of the checkout is used but the packed file and the git repository itself, at the last commit. Exits with 1 when
 * anything is off. `npm run smoke` is the short form, without a registry.
 */
import { deepStrictEqual, match, ok } from "node:assert"
import { spawn } from "node:child_process"
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { delimiter, dirname, join } from "node:path"
import { pathToFileURL } from "node:url"
import { parseArgs } from "node:util"
import { backUpWithRole } from "../../packages/transfer/test/objects/RoleBackup.ts"
import { isolateFromAws } from "../support/AwsIsolation.ts"
import { BrokerProcess } from "../support/BrokerProcess.ts"
import { DevCluster } from "../support/cluster/DevCluster.ts"
import { linksOf } from "../tidy/Documents.ts"
import { emptyProject, environment, npmInstall, REPOSITORY, run } from "./InstallEnvironment.ts"
import { runImage } from "./image.ts"
import { cloneRepository, runReadme, useWithKafkaJs } from "./readme.ts"

const PROJECTS = join(import.meta.dirname, "projects")
const NODE = dirname(process.execPath)
const TSC = join(REPOSITORY, "node_modules/typescript/bin/tsc")
const PACKED_BYTES_MAX = 5_000_000

isolateFromAws()

let passed = 0
const pass = (message: string, beganMs: number) => {
  passed++
  console.log(`ok ${passed} ${message} (${((performance.now() - beganMs) / 1_000).toFixed(1)} s)`)
}

async function pack(folder: string): Promise<string> {
  const args = ["pack", "--json", "--ignore-scripts", "--pack-destination", folder]
  const [packed] = JSON.parse(await run("npm", args, { cwd: REPOSITORY }))
  ok(packed.size <= PACKED_BYTES_MAX, `The packed package has ${packed.size} bytes. The limit is ${PACKED_BYTES_MAX}.`)
  return join(folder, packed.filename)
}

/** One node serves KafkaJS and the command line, and stops gracefully. */
async function oneNode(cwd: string, name: string): Promise<void> {
  const beganMs = performance.now()
  const command = join(cwd, "node_modules/.bin/chronik-effect")
  const broker = await BrokerProcess.start({
    spawn: (_, ...args) => spawn(command, args, { cwd, env: environment(NODE) })
  })
  const at = ["-b", broker.bootstrap]
  try {
    await useWithKafkaJs(broker.bootstrap)
    await run(command, ["topic", "create", "orders", ...at], { cwd, node: NODE })
    // Exits with 1 when what it reads back is not what it wrote.
    const flags = ["--mode", "round-trip", "--duration", "0.5", "--warm-up", "0", "--quiet"]
    await run(command, ["bench", ...flags, ...at], { cwd, node: NODE })
    await backUpWithRole((location, variables) =>
      run(command, ["backup", location, "--topic", "orders", ...at], { cwd, node: NODE, variables })
    )
  } finally {
    deepStrictEqual(await broker.end("SIGTERM"), 0, "the exit code of a stop in order")
  }
  pass(`from ${name}: one node, KafkaJS writes and reads, back up with a role, stop`, beganMs)
}

/** Three nodes serve KafkaJS and the command line, and return their records after one node is killed. */
async function threeNodes(cwd: string, name: string): Promise<void> {
  const beganMs = performance.now()
  const launcher = join(cwd, "node_modules/.bin/chronik-effect")
  const cluster = await DevCluster.start({ launcher })
  const command = (script: string): Promise<string> =>
    run("sh", ["-ec", script], {
      cwd,
      node: NODE,
      variables: { C: launcher, CHRONIK_BOOTSTRAP_SERVER: cluster.bootstrap }
    })
  try {
    await useWithKafkaJs(cluster.bootstrap)
    match(await command('"$C" topic create orders --partitions 3'), /replication factor 3/)
    await command('seq 100 | "$C" produce orders')
    deepStrictEqual((await cluster.order("kill", 2)).code, 0)
    deepStrictEqual(await command('"$C" consume orders | sort -n'), await command("seq 100"))
  } finally {
    await cluster.dispose()
  }
  pass(`from ${name}: three nodes, KafkaJS writes and reads, kill one, read back`, beganMs)
}

/** npm corrects or complains about what a registry would not take; that nobody is logged in here is no fault of the package. */
async function publishable(): Promise<void> {
  const beganMs = performance.now()
  const options = { cwd: REPOSITORY, stderr: true }
  const said = await run("npm", ["publish", "--dry-run", "--ignore-scripts", "--loglevel", "warn"], options)
  const warnings = said.split("\n").filter((line) => /npm warn/i.test(line) && !line.includes("logged in"))
  deepStrictEqual(warnings, [], "npm publish has nothing to complain about")
  pass("npm publish --dry-run without a warning", beganMs)
}

async function serves(cwd: string, name: string): Promise<void> {
  const installed = readdirSync(join(cwd, "node_modules")).filter((entry) => !entry.startsWith("."))
  deepStrictEqual(installed, ["chronik-effect"], "the package comes alone")
  deepStrictEqual(readdirSync(join(cwd, "node_modules/.bin")), ["chronik-effect"], "the command, and no other")
  await oneNode(cwd, name)
  await threeNodes(cwd, name)
}

/** Returns the project that has the package. */
async function fromGit(folder: string, clone: string): Promise<string> {
  const beganMs = performance.now()
  const cwd = emptyProject(join(folder, "git"))
  await npmInstall(cwd, NODE, `git+${pathToFileURL(clone).href}`)
  pass("npm install git+file://…", beganMs)
  await serves(cwd, "git")
  return cwd
}

/** The README's cluster has the default ports, so it also serves the libraries in `gitProject`, which has nothing but the package. */
async function readme(folder: string, clone: string, gitProject: string): Promise<void> {
  const beganMs = performance.now()
  cpSync(join(import.meta.dirname, "libraries.mjs"), join(gitProject, "libraries.mjs"))
  const blocks = await runReadme({
    clone,
    project: emptyProject(join(folder, "readme")),
    node: NODE,
    whileClusterRuns: () => run("node", ["libraries.mjs"], { cwd: gitProject, node: NODE })
  })
  pass(`the ${blocks} blocks of README.md, and the admin client, the queue and the test kit from git`, beganMs)
}

/** The README, the manual's index and the program's messages point to these files. */
function includesDocumentation(cwd: string): void {
  const beganMs = performance.now()
  const files = ["docs", "monitoring", "deploy"].flatMap((top) =>
    readdirSync(join(REPOSITORY, top), { recursive: true, encoding: "utf8" }).map((name) => join(top, name))
  )
  const missing = ["README.md", "ARCHITECTURE.md", "CHANGELOG.md", "CONTRIBUTING.md", "LICENSE", ...files].filter(
    (file) => !existsSync(join(cwd, "node_modules/chronik-effect", file))
  )
  deepStrictEqual(missing, [], "the package includes the documentation and the monitoring and deployment files")
  const root = join(cwd, "node_modules/chronik-effect")
  const pages = readdirSync(root, { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".md"))
  const outside = pages.flatMap((page) =>
    linksOf(page, readFileSync(join(root, page), "utf8"))
      .filter((link) => !existsSync(join(root, link.replace(/#.*/, ""))))
      .map((link) => `${page}: ${link}`)
  )
  deepStrictEqual(outside, [], "no link leads outside the package")
  pass("the package includes docs/, monitoring/ and deploy/, and the target of every link", beganMs)
}

/** The SBOM lists the packages that have a license notice. */
async function describesItsContents(cwd: string): Promise<void> {
  const beganMs = performance.now()
  const read = (name: string): string =>
    readFileSync(join(cwd, "node_modules/chronik-effect/packages/cli/dist", name), "utf8")
  const components: ReadonlyArray<{ readonly purl: string }> = JSON.parse(read("sbom.cdx.json")).components
  const listed = components.map(({ purl }) => decodeURIComponent(purl)).sort()
  const noticed = Array.from(
    read("LICENSES.txt").matchAll(/^(\S+) (\S+) \(.*\)\n-{60}$/gm),
    ([, name, version]) => `pkg:npm/${name}@${version}`
  )
  deepStrictEqual(listed, noticed.sort())
  // One package each of the broker, a worker thread and the console.
  for (const name of ["effect", "@aws-sdk/core", "preact"])
    ok(
      listed.some((purl) => purl.startsWith(`pkg:npm/${name}@`)),
      name
    )
  pass(`the SBOM lists ${listed.length} bundled packages`, beganMs)
}

/** Runs the example in a project that has no `effect`. */
async function jobQueue(cwd: string): Promise<void> {
  const beganMs = performance.now()
  cpSync(join(REPOSITORY, "examples/job-queue.ts"), join(cwd, "job-queue.mts"))
  match(
    await run("node", ["job-queue.mts"], { cwd, node: NODE }),
    /busy@example.com in attempt 3.*Dead letter:.*invalid/s
  )
  pass("the job queue, without effect", beganMs)
}

async function fromFile(folder: string, packed: string): Promise<void> {
  const beganMs = performance.now()
  const cwd = emptyProject(join(folder, "file"))
  await npmInstall(cwd, NODE, packed)
  pass("npm install chronik-effect-….tgz", beganMs)
  includesDocumentation(cwd)
  await describesItsContents(cwd)
  await jobQueue(cwd)
  await serves(cwd, "the packed file")
}

async function image(folder: string, packed: string): Promise<void> {
  const beganMs = performance.now()
  await runImage(join(folder, "image"), packed)
  pass("the commands of the Dockerfile: install, serve, health check, stop", beganMs)
}

async function projects(folder: string, packed: string): Promise<void> {
  const cwd = join(folder, "projects")
  cpSync(PROJECTS, cwd, { recursive: true })
  await npmInstall(cwd, NODE, packed)
  const waiting = readdirSync(PROJECTS, { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => ({ name, scripts: JSON.parse(readFileSync(join(cwd, name, "package.json"), "utf8")).scripts }))
  const compilingMs = performance.now()
  const typed = waiting.filter(({ scripts }) => scripts.pretest === "tsc").map(({ name }) => name)
  for (const name of typed) await run(process.execPath, [TSC], { cwd: join(cwd, name) })
  pass(`the types of ${typed.join(", ")}`, compilingMs)
  const variables = {
    PATH: [join(cwd, "node_modules/.bin"), environment(NODE).PATH].join(delimiter),
    NODE_COMPILE_CACHE: join(folder, "compile-cache")
  }
  const work = async (): Promise<void> => {
    for (let entry = waiting.shift(); entry !== undefined; entry = waiting.shift()) {
      const beganMs = performance.now()
      await run("sh", ["-c", entry.scripts.test], { cwd: join(cwd, entry.name), variables })
      pass(`project ${entry.name}`, beganMs)
    }
  }
  // Both workers must have ended before the folder is removed.
  for (const result of await Promise.allSettled([work(), work()])) if (result.status === "rejected") throw result.reason
}

async function installations(folder: string, packed: string): Promise<void> {
  await publishable()
  await fromFile(folder, packed)
  await image(folder, packed)
  const clone = await cloneRepository(folder)
  await readme(folder, clone, await fromGit(folder, clone))
}

const { values } = parseArgs({ options: { projects: { type: "boolean" } } })
const folder = mkdtempSync(join(tmpdir(), "chronik-installed-"))
try {
  const packed = await pack(folder)
  await (values.projects ? projects : installations)(folder, packed)
  console.log(`${passed} passed, 0 failed`)
} finally {
  rmSync(folder, { recursive: true, force: true })
}
