/** Stands in for the scheduler and the kubelet: binds, starts, probes, restarts and stops pods with one container, and serves their logs. */
import { type ChildProcess, spawn } from "node:child_process"
import { closeSync, existsSync, openSync, readFileSync } from "node:fs"
import { createServer } from "node:https"
import { setTimeout as pause } from "node:timers/promises"
import { containerArguments, refreshVolumes } from "./Container.ts"
import { type ApiObject, api, CORE, HOST } from "./ControlPlane.ts"
import { addPodNetwork, syncServices } from "./Network.ts"
import { run } from "./Programs.ts"

const PORT = 22_050
const SYNC_MS = 500
/** The zone of each host. A node's pod runs on the host with its number. */
export const ZONES: ReadonlyArray<string> = ["a", "a", "b", "c"]
const RESTART_MS = 10_000
const pods = new Map<string, Pod>()

const isRunning = (child: ChildProcess): boolean => child.exitCode === null && child.signalCode === null

class Pod {
  readonly object: ApiObject
  readonly address: string
  readonly log: string
  readonly #deleted = Promise.withResolvers<void>()
  #isDeleted = false
  #child: ChildProcess | undefined

  constructor(object: ApiObject, address: string) {
    this.object = object
    this.address = address
    this.log = `logs/${object.metadata.name}@${address}.log`
  }

  async run(): Promise<void> {
    const { metadata, spec } = this.object
    while (!this.#isDeleted) {
      await refreshVolumes(this.object)
      const args = await containerArguments(this.object, this.address)
      if (this.#isDeleted) break
      await this.#runContainer(args)
      if (spec.restartPolicy === "Never") break
      await this.#report("Running", false)
      await Promise.race([pause(RESTART_MS), this.#deleted.promise])
    }
    await this.#report(this.#child?.exitCode === 0 ? "Succeeded" : "Failed", false)
    await run(`ip netns delete ${this.address}`)
    await this.#deleted.promise
    await api(`${CORE}/pods/${metadata.name}`, "DELETE", {
      gracePeriodSeconds: 0,
      preconditions: { uid: metadata.uid }
    })
  }

  delete(): void {
    if (this.#isDeleted) return
    this.#isDeleted = true
    this.#deleted.resolve()
    this.signal("SIGTERM")
    setTimeout(() => this.signal("SIGKILL"), this.object.spec.terminationGracePeriodSeconds * 1_000)
  }

  signal(signal: NodeJS.Signals): void {
    if (this.#child !== undefined && isRunning(this.#child)) process.kill(-this.#child.pid!, signal)
  }

  async #runContainer(args: ReadonlyArray<string>): Promise<void> {
    const log = openSync(this.log, "a")
    const child = spawn("nsenter", args, { detached: true, stdio: ["ignore", log, log] })
    closeSync(log)
    this.#child = child
    const exited = new Promise((resolve) => child.once("exit", resolve))
    await this.#report("Running", false)
    const { startupProbe, livenessProbe, readinessProbe } = this.object.spec.containers[0]
    const probe = async () => {
      if (!(await this.#verdict(child, startupProbe))) return
      void (async () => {
        while (isRunning(child)) {
          await refreshVolumes(this.object)
          const isReady = await this.#verdict(child, readinessProbe)
          if (isRunning(child)) await this.#report("Running", isReady)
        }
      })()
      while (await this.#verdict(child, livenessProbe));
    }
    if (startupProbe !== undefined) void probe().then(() => isRunning(child) && this.signal("SIGKILL"))
    await exited
  }

  /** Returns true at the probe's next success, and false at its failure threshold. */
  async #verdict(
    child: ChildProcess,
    { httpGet, periodSeconds, timeoutSeconds, failureThreshold }: ApiObject
  ): Promise<boolean> {
    const { containerPort } = this.object.spec.containers[0].ports.find(({ name }: ApiObject) => name === httpGet.port)
    for (let failures = 0; failures < failureThreshold && isRunning(child); failures++) {
      await pause(periodSeconds * 1_000)
      const options = { signal: AbortSignal.timeout(timeoutSeconds * 1_000), headers: { connection: "close" } }
      const [result] = await Promise.allSettled([
        fetch(`http://${this.address}:${containerPort}${httpGet.path}`, options)
      ])
      if (result.status === "fulfilled" && result.value.ok) return true
    }
    return false
  }

  async #report(phase: string, isReady: boolean): Promise<void> {
    const path = `${CORE}/pods/${this.object.metadata.name}/status`
    const conditions = [{ type: "Ready", status: isReady ? "True" : "False" }]
    const status = { phase, conditions, podIP: this.address, podIPs: [{ ip: this.address }] }
    if (pods.get(this.object.metadata.name) === this) await api(path, "PATCH", { status })
  }
}

async function syncPods(): Promise<void> {
  const { items } = await api(`${CORE}/pods`)
  for (const pod of pods.values()) {
    const current = items.find(({ metadata }: ApiObject) => metadata.uid === pod.object.metadata.uid)
    if (current === undefined || current.metadata.deletionTimestamp !== undefined) pod.delete()
  }
  for (const object of items) {
    const { metadata, spec } = object
    if (spec.nodeName !== undefined || !(await hasClaims(spec))) continue
    spec.nodeName = `host-${Number(metadata.labels["apps.kubernetes.io/pod-index"] ?? 0) % ZONES.length}`
    const binding = { metadata: { name: metadata.name, uid: metadata.uid }, target: { name: spec.nodeName } }
    if (!(await api(`${CORE}/pods/${metadata.name}/binding`, "POST", binding))) continue
    const pod = new Pod(object, await addPodNetwork())
    pods.set(metadata.name, pod)
    void pod.run()
  }
}

async function hasClaims({ volumes }: ApiObject): Promise<boolean> {
  for (const { persistentVolumeClaim: wanted } of volumes) {
    const claim = wanted && (await api(`${CORE}/persistentvolumeclaims/${wanted.claimName}`))
    if (wanted && (claim === undefined || claim.metadata.deletionTimestamp !== undefined)) return false
  }
  return true
}

export async function startKubelet(): Promise<void> {
  createServer({ cert: readFileSync("api.crt"), key: readFileSync("api.key") }, ({ url }, response) => {
    const log = pods.get(url!.split("/")[3]!)?.log
    if (log !== undefined && existsSync(log)) response.end(readFileSync(log))
    else response.writeHead(400).end("The container is waiting to start.")
  }).listen(PORT, HOST)
  const status = {
    addresses: [{ type: "InternalIP", address: HOST }],
    daemonEndpoints: { kubeletEndpoint: { Port: PORT } }
  }
  for (const [index, zone] of ZONES.entries()) {
    await api("/api/v1/nodes", "POST", { metadata: { name: `host-${index}`, labels: { zone } }, status })
  }
  void (async () => {
    while (true) await Promise.all([syncPods(), syncServices(), pause(SYNC_MS)])
  })()
}

/** Returns the latest pod with this name. */
export const podNamed = (name: string): Pod => pods.get(name)!

/** Like `kubectl exec`. */
export async function exec(name: string, command: string): Promise<string> {
  const { object, address } = podNamed(name)
  return run("nsenter", ...(await containerArguments(object, address, command.split(" "))))
}
