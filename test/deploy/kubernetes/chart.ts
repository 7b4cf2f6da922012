/**
 * `npm run test:chart [-- SCENARIO...]`: installs and operates the Helm chart on a real control plane. It needs root on Linux, and
 * Helm 4. Everything runs in network, mount and PID namespaces of its own, so it can reach no other cluster, and leaves no process.
 */
import { spawnSync } from "node:child_process"
import { mkdirSync, mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { buildImage } from "./Container.ts"
import { startControlPlane } from "./ControlPlane.ts"
import { startKubelet } from "./Kubelet.ts"
import { startNetwork } from "./Network.ts"
import { SCENARIOS } from "./scenarios.ts"

const PROGRAMS = "helm kubectl etcd kube-apiserver kube-controller-manager openssl ip unshare nsenter setpriv"
const names = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(SCENARIOS)

if (process.env.CHART_TEST_ISOLATED === undefined) {
  const missing = PROGRAMS.split(" ").filter((name) => spawnSync("which", [name]).status !== 0)
  if (missing.length > 0) throw new Error(`Install these programs first: ${missing.join(", ")}.`)
  if (process.getuid?.() !== 0) throw new Error("This test creates namespaces. Run it as root.")
  if (!names.every((name) => name in SCENARIOS))
    throw new Error(`The scenarios are ${Object.keys(SCENARIOS).join(", ")}.`)
  const cwd = mkdtempSync(join(tmpdir(), "chronik-chart-"))
  const flags = ["--net", "--mount-proc", "--pid", "--kill-child"]
  const env = { PATH: process.env.PATH, HOME: cwd, CHART_TEST_ISOLATED: "true" }
  const { status } = spawnSync("unshare", [...flags, ...process.argv], { cwd, env, stdio: "inherit" })
  if (status === 0) rmSync(cwd, { recursive: true })
  else console.error(`The logs are in ${cwd}/logs.`)
  process.exit(status ?? 1)
}

// Process 1 receives only the signals that it handles.
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(1))
process.umask(0o022)
mkdirSync("logs")
await startNetwork()
await Promise.all([buildImage(), startControlPlane()])
await startKubelet()
for (const name of names) await SCENARIOS[name]!()
process.exit(0)
