/**
 * `npm run installed`: the package as its users install it, from git and from the packed file, on each Node that it supports.
 * With `--projects`, it runs inside the projects of `projects/` instead, which stand for the ways in which people load it.
 *
 * Nothing of the checkout is used but the packed file and the git repository itself, at the last commit. Exits with 1 when
 * anything is off. `npm run smoke` is the short form, without a registry.
 */
import { deepStrictEqual, match, ok } from "node:assert"
import { spawn } from "node:child_process"
import { cpSync, existsSync, readdirSync, readFileSync } from "node:fs"
import { delimiter, dirname, join } from "node:path"
import { pathToFileURL } from "node:url"
import { parseArgs } from "node:util"
import { backUpWithRole } from "../../packages/transfer/test/objects/RoleBackup.ts"
import { isolateFromAws } from "../support/AwsIsolation.ts"
import { BrokerProcess } from "../support/BrokerProcess.ts"
import { DevCluster } from "../support/cluster/DevCluster.ts"
import { linksOf } from "../tidy/Documents.ts"
import {
  emptyProject,
  environment,
  makeInstallEnvironment,
  npmInstall,
  type Platform,
  REPOSITORY,
  removeInstallEnvironment,
  run
} from "./InstallEnvironment.ts"
import { runImage } from "./image.ts"
import { cloneRepository, runReadme } from "./readme.ts"

const PROJECTS = join(import.meta.dirname, "projects")
const OLDEST = "22"
const PACKED_BYTES_MAX = 5_000_000

isolateFromAws()

let passed = 0
const pass = (message: string, beganMs: number) => {
  passed++
  console.log(`ok ${passed} ${message} (${((performance.now() - beganMs) / 1_000).toFixed(1)} s)`)
}

async function pack(setup: Platform): Promise<string> {
  const args = ["pack", "--json", "--ignore-scripts", "--pack-destination", setup.folder]
  const [packed] = JSON.parse(await run("npm", args, { cwd: REPOSITORY }))
  ok(packed.size <= PACKED_BYTES_MAX, `The packed package has ${packed.size} bytes. The limit is ${PACKED_BYTES_MAX}.`)
  return join(setup.folder, packed.filename)
}

/** Serves, writes, reads back, stops; with the Node that comes first in the user's path, not one that the package brought. */
async function mainJob(cwd: string, node: string, major: string): Promise<void> {
  deepStrictEqual(readdirSync(join(cwd, "node_modules/.bin")), ["chronik-effect"], "the command, and no other")
  const command = join(cwd, "node_modules/.bin/chronik-effect")
  const broker = await BrokerProcess.start({
    spawn: (_, ...args) => spawn(command, args, { cwd, env: environment(node) })
  })
  const at = ["-b", broker.bootstrap]
  try {
    await run(command, ["topic", "create", `orders-${major}`, ...at], { cwd, node })
    // Exits with 1 when what it reads back is not what it wrote.
    const flags = ["--mode", "round-trip", "--duration", "0.5", "--warm-up", "0", "--quiet"]
    await run(command, ["bench", ...flags, ...at], { cwd, node })
    await backUpWithRole((location, variables) =>
      run(command, ["backup", location, "--topic", `orders-${major}`, ...at], { cwd, node, variables })
    )
  } finally {
    deepStrictEqual(await broker.end("SIGTERM"), 0, "the exit code of a stop in order")
  }
}

/** Three nodes accept records, and return them after one node is killed. */
async function threeNodes(cwd: string, name: string): Promise<void> {
  const beganMs = performance.now()
  const launcher = join(cwd, "node_modules/.bin/chronik-effect")
  const cluster = await DevCluster.start({ launcher })
  const command = (script: string): Promise<string> =>
    run("sh", ["-ec", script], {
      cwd,
      node: dirname(process.execPath),
      variables: { C: launcher, CHRONIK_BOOTSTRAP_SERVER: cluster.bootstrap }
    })
  try {
    match(await command('"$C" topic create orders --partitions 3'), /replication factor 3/)
    await command('seq 100 | "$C" produce orders')
    deepStrictEqual((await cluster.order("kill", 2)).code, 0)
    deepStrictEqual(await command('"$C" consume orders | sort -n'), await command("seq 100"))
  } finally {
    await cluster.dispose()
  }
  pass(`from ${name}: three nodes, write, kill one, read back`, beganMs)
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

async function onEachNode(setup: Platform, cwd: string, name: string): Promise<void> {
  const installed = readdirSync(join(cwd, "node_modules")).filter((entry) => !entry.startsWith("."))
  deepStrictEqual(installed, ["chronik-effect"], "the package comes alone")
  for (const [major, folder] of setup.nodes) {
    const beganMs = performance.now()
    await mainJob(cwd, folder, major)
    pass(`from ${name}, on Node ${major}: serve, write, read back, back up with a role, stop`, beganMs)
  }
  await threeNodes(cwd, name)
}

/** Returns the project that has the package. */
async function fromGit(setup: Platform, clone: string): Promise<string> {
  const beganMs = performance.now()
  const cwd = emptyProject(join(setup.folder, "git"))
  await npmInstall(cwd, setup.nodes.get(OLDEST), `git+${pathToFileURL(clone).href}`)
  pass("npm install git+file://…", beganMs)
  await onEachNode(setup, cwd, "git")
  return cwd
}

/** The README's cluster has the default ports, so it also serves the libraries in `gitProject`, which has nothing but the package. */
async function readme(setup: Platform, clone: string, gitProject: string): Promise<void> {
  const beganMs = performance.now()
  cpSync(join(import.meta.dirname, "libraries.mjs"), join(gitProject, "libraries.mjs"))
  const blocks = await runReadme({
    clone,
    project: emptyProject(join(setup.folder, "readme")),
    node: dirname(process.execPath),
    whileClusterRuns: () => run("node", ["libraries.mjs"], { cwd: gitProject, node: setup.nodes.get(OLDEST) })
  })
  pass(`the ${blocks} blocks of README.md, and the admin client, the queue and the test kit from git`, beganMs)
}

/** The README, the manual's index and the program's messages point to these files. */
function includesDocumentation(cwd: string): void {
  const beganMs = performance.now()
  const files = ["docs", "monitoring", "deploy"].flatMap((folder) =>
    readdirSync(join(REPOSITORY, folder), { recursive: true, encoding: "utf8" }).map((name) => join(folder, name))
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
async function jobQueue(cwd: string, node: string | undefined): Promise<void> {
  const beganMs = performance.now()
  cpSync(join(REPOSITORY, "examples/job-queue.ts"), join(cwd, "job-queue.mts"))
  match(await run("node", ["job-queue.mts"], { cwd, node }), /busy@example.com in attempt 3.*Dead letter:.*invalid/s)
  pass("the job queue, without effect", beganMs)
}

async function fromFile(setup: Platform, packed: string): Promise<void> {
  const beganMs = performance.now()
  const cwd = emptyProject(join(setup.folder, "file"))
  await npmInstall(cwd, setup.nodes.get(OLDEST), packed)
  pass("npm install chronik-effect-….tgz", beganMs)
  includesDocumentation(cwd)
  await describesItsContents(cwd)
  await jobQueue(cwd, setup.nodes.get(OLDEST))
  await onEachNode(setup, cwd, "the packed file")
}

async function image(setup: Platform, packed: string): Promise<void> {
  const beganMs = performance.now()
  await runImage(join(setup.folder, "image"), packed)
  pass("the commands of the Dockerfile: install, serve, health check, stop", beganMs)
}

async function projects(setup: Platform, packed: string): Promise<void> {
  const cwd = join(setup.folder, "projects")
  const node = setup.nodes.get(OLDEST)
  cpSync(PROJECTS, cwd, { recursive: true })
  await npmInstall(cwd, node, packed)
  const waiting = readdirSync(PROJECTS, { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => ({ name, scripts: JSON.parse(readFileSync(join(cwd, name, "package.json"), "utf8")).scripts }))
  const compilingMs = performance.now()
  const typed = waiting.filter(({ scripts }) => scripts.pretest === "tsc").map(({ name }) => name)
  await run(process.execPath, ["compile.cjs", ...typed], { cwd })
  pass(`the types of ${typed.join(", ")}`, compilingMs)
  const variables = {
    PATH: [join(cwd, "node_modules/.bin"), environment(node).PATH].join(delimiter),
    NODE_COMPILE_CACHE: join(setup.folder, "compile-cache")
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

async function installations(setup: Platform, packed: string): Promise<void> {
  await publishable()
  await fromFile(setup, packed)
  await image(setup, packed)
  const clone = await cloneRepository(setup.folder)
  await readme(setup, clone, await fromGit(setup, clone))
}

const { values } = parseArgs({ options: { projects: { type: "boolean" } } })
const setup = await makeInstallEnvironment()
try {
  const packed = await pack(setup)
  await (values.projects ? projects : installations)(setup, packed)
  console.log(`${passed} passed, 0 failed`)
} finally {
  removeInstallEnvironment(setup)
}
