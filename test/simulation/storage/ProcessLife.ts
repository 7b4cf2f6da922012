/** One process of a history, from its start to its end, and what happens to the disk before the next one starts. */
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import type { DiskOperation } from "@chronik-effect/server/io/disk/Disk.ts"
import { attempt } from "@chronik-effect/server/storage/segment/StorageError.ts"
import { Effect } from "effect"
import { LOSSES, type SimulatedDisk } from "../../durability/SimulatedDisk.ts"
import { damageFile, deleteDirectory, isData } from "./Damage.ts"
import { afflict, isWalSegment } from "./DiskTrouble.ts"
import { plant } from "./Foreign.ts"
import type { History, Watch } from "./History.ts"
import { checkSameManifest, listedFiles, plainManifest } from "./ManifestCheck.ts"
import { DATA, type Layers, StorageProcess } from "./StorageProcess.ts"
import { StorageRun } from "./StorageRun.ts"
import { directoryPrefixOf, TOPICS } from "./StoredLog.ts"

const REPLICA_STEPS = [
  "small",
  "large",
  "flush",
  "epoch",
  "elections",
  "leap",
  "promise",
  "truncateTail",
  "truncateDeep",
  "start",
  "reset",
  "move"
] as const
type ReplicaStep = (typeof REPLICA_STEPS)[number]
type NodeStep =
  | "commit"
  | "deleteTopic"
  | "others"
  | "flushPartition"
  | "checkpoint"
  | "compact"
  | "wait"
  | "sleep"
  | "age"
  | "trouble"
  | "settle"
  | "look"
export type StepName = ReplicaStep | NodeStep | "crash" | "stop" | "heal" | "damage" | "repair" | "plant"
export type Step = readonly [name: StepName, seed: number]

const isReplicaStep = (name: StepName): name is ReplicaStep => REPLICA_STEPS.some((one) => one === name)

/** Returns the turns that an operation takes. Occasionally a sync is slow enough for a whole flush to overtake it. */
const turnsOf = (operation: DiskOperation, isSlow: boolean, random: Prng): number => {
  if (operation !== "datasync" && operation !== "syncDirectory") return 0
  return random.below(isSlow ? 80 : random.pick([3, 3, 3, 30]))
}

export class ProcessLife {
  readonly #history: History
  readonly #disk: SimulatedDisk
  readonly #process: StorageProcess
  /** Set once the recovered logs have been checked. */
  #run: StorageRun | undefined
  #next: SimulatedDisk | undefined
  /** A crash that is due after some more disk operations. */
  #doom: { readonly random: Prng; operations: number } | undefined
  #pace: Prng
  #hasSeenEio = false
  #hasCheckpointed = false
  /** The paths that the manifest has listed during this process. */
  readonly #listed = new Set<string>()
  #layers: Layers | undefined

  constructor(history: History, disk: SimulatedDisk, watch: Watch) {
    this.#history = history
    this.#disk = disk
    this.#pace = new Prng(history.serial)
    history.wasRejected = false
    history.mayLeaveGarbage = false
    const process = new StorageProcess(disk, history, ++history.starts)
    this.#process = process
    process.onStuck = () => history.heal()
    process.onWalFailure = ({ message }) => {
      if (!this.#hasSeenEio) return process.fail(message)
      history.say(message)
      history.reached("outcome: the WAL fails")
      this.#end(this.#pace)
    }
    let isOfWal = false
    disk.later = (operation, done) =>
      process.loop.after(turnsOf(operation, isOfWal && history.hasSlowWal, this.#pace), done)
    disk.onOperation = (operation, path) => {
      isOfWal = isWalSegment(path)
      watch.disk?.(`    ${operation} ${path}`)
      this.#observe(operation, path)
      if (this.#doom !== undefined && this.#doom.operations-- === 0) this.#end(this.#doom.random)
    }
    afflict(
      disk,
      () => history.trouble,
      ({ name }, code, operation, path) => {
        watch.disk?.(`    ${operation} ${path} fails with ${code}`)
        history.reached(`fault: ${name}`)
        history.wasRejected = true
        history.hasHadFault = true
        history.mayLeaveGarbage ||= code === "EIO" || code === "EMFILE"
        this.#hasSeenEio ||= code === "EIO"
        if (code !== "EIO" && (code !== "EMFILE" || this.#run !== undefined)) return
        const concerns = (logId: number) => path === TOPICS || path.startsWith(directoryPrefixOf(logId))
        history.hasFillerFault ||= concerns(history.fillerId)
        for (const log of history.logs.filter(({ logId }) => concerns(logId))) {
          log.mayFail = true
          log.isUnverified ||= code === "EIO" && this.#run === undefined
        }
      }
    )
  }

  /** Counts cases, and checks that no name is used twice. Storage removes a listed file only once its listing is durable. */
  #observe(operation: DiskOperation, path: string): void {
    const { usedNames } = this.#history
    if (
      operation === "remove" &&
      (this.#listed.has(path) || [...usedNames].some((name) => name.startsWith(`${path}/`)))
    )
      usedNames.add(path)
    if (this.#run === undefined && operation === "write" && path.endsWith(".log"))
      this.#history.reached("recovery: an unproven direct write is kept")
    this.#hasCheckpointed ||= operation === "rename" && path.includes("checkpoint")
    if (operation === "truncate" && path.endsWith(".log"))
      this.#history.reached("garbage: the end of a file is trimmed")
    if (operation !== "open" && operation !== "makeDirectory") return
    if (usedNames.has(path)) this.#process.fail(`a name is used again: ${path}`)
    if (path.endsWith(".snapshot")) this.#history.reached("log: a producer snapshot goes to a file")
  }

  /** Takes steps until the process ends. Returns the disk that it leaves, or undefined when the history is over. */
  run(steps: Array<Step>): SimulatedDisk | undefined {
    const disk = this.#disk
    try {
      // A crash can also happen during startup.
      if (steps[0]?.[0] === "crash" && this.#history.nodeDamage.length === 0)
        this.#crashSoon(new Prng(steps.shift()![1]))
      const run = this.#start()
      if (run === undefined) return this.#next
      while (disk.alive && steps.length > 0) this.#take(run, steps.shift()!)
      if (disk.alive) run.settle()
      if (disk.alive && this.#doom !== undefined) this.#end(this.#doom.random)
    } catch (error) {
      // Errors after the crash do not matter.
      if (disk.alive) throw error
    }
    return this.#next
  }

  #start(): StorageRun | undefined {
    const history = this.#history
    const { stoppedWith } = history
    history.stoppedWith = undefined
    const opened = Effect.flatMap(this.#process.starting, (layers) => {
      this.#layers = layers
      if (stoppedWith !== undefined && history.nodeDamage.length === 0) {
        checkSameManifest(stoppedWith, plainManifest(layers))
        history.reached("check: a clean restart keeps the manifest")
      }
      if (this.#hasCheckpointed) history.reached("recovery: a direct write is verified or torn")
      const { tornBytes } = layers.wal.recovered
      if (tornBytes > 0) history.reached("recovery: a torn WAL block is discarded")
      return attempt(() => new StorageRun(history, this.#process, layers, this.#disk))
    })
    const started = this.#process.run("the start", Effect.result(opened))
    if (started._tag === "Failure") return void this.#failToStart(started.failure)
    const run = started.success
    for (const replica of run.replicas) replica.recover()
    this.#run = run
    run.begin()
    return run
  }

  /** Removes the cause of a failed startup. The next startup must then find everything. */
  #failToStart(error: unknown): void {
    const history = this.#history
    const { wasRejected, nodeDamage } = history
    if (!wasRejected && nodeDamage.length === 0) throw new Error(`the start failed: ${String(error)}`)
    history.say(`the start fails: ${String(error)}`)
    history.reached(`outcome: startup fails on ${wasRejected ? "a disk error" : "damage"}`)
    const next = this.#end(this.#pace)
    if (wasRejected) return void history.heal()
    for (const damage of nodeDamage.splice(0).reverse()) damage.repair(next.service)
  }

  #take(run: StorageRun, [name, seed]: Step): void {
    const random = new Prng(seed)
    this.#pace = new Prng(seed + 1)
    for (const { store } of run.replicas) for (const path of listedFiles(store).keys()) this.#listed.add(path)
    if (isReplicaStep(name)) run.replica(random)[name](random)
    else if (name === "crash") this.#crashSoon(random)
    else if (name === "stop") this.#stop(random)
    else if (name === "heal") this.#history.heal()
    else if (name === "damage") this.#damage(run, random)
    else if (name === "plant") this.#plant(run, random)
    else if (name === "repair") this.#repair(random)
    else run[name](random)
  }

  #end(random: Prng): SimulatedDisk {
    const loss = random.pick(LOSSES)
    this.#history.say(`--- the process ends: ${loss}`)
    this.#history.reached(`end: ${loss === "killed" ? "kill -9" : "power loss"}${this.#run ? "" : " during startup"}`)
    for (const replica of this.#run?.replicas ?? []) replica.forgetOverwritten()
    const recent = this.#layers?.stores.context.claims.recent ?? this.#history.recentClaims
    this.#history.recentClaims = recent
    if (loss !== "killed") for (const name of recent) this.#history.unclaimed.add(`${TOPICS}/${name}`)
    this.#next = this.#disk.crash(loss, random.uint32())
    return this.#next
  }

  #plant(run: StorageRun, random: Prng): void {
    const history = this.#history
    const { directory } = run.replica(random).store.segments
    const disk = (random.chance(0.5) ? this.#stop(random) : this.#end(random)).service
    // A power loss must not take the folder away.
    disk.syncDirectory(TOPICS)
    const planted = plant(disk, directory, `planted${history.planted.length}`, random)
    if (planted === undefined) return
    history.say(`an operator adds a file to ${planted.path}`)
    history.reached("operator: a foreign file")
    history.planted.push(planted)
  }

  #crashSoon(random: Prng): void {
    if (this.#doom !== undefined || random.chance(0.3)) this.#end(random)
    else this.#doom = { random, operations: random.below(random.pick([5, 20, 60])) }
  }

  #stop(random: Prng): SimulatedDisk {
    this.#history.say("stop")
    this.#process.stop()
    this.#history.reached("end: clean stop")
    if (!this.#history.wasRejected) this.#history.stoppedWith = plainManifest(this.#run!.layers)
    return this.#end(random)
  }

  #damage(run: StorageRun, random: Prng): void {
    const history = this.#history
    // Damage to the last blocks, or to a direct write that they have not proven, looks like a torn write.
    const provenBelow = run.layers.wal.segments().at(-1)!.sequence
    run.prove()
    const { model, store } = run.replica(random)
    const { directory } = store.segments
    const disk = (random.chance(0.3) ? this.#stop(random) : this.#end(random)).service
    const target = random.pick([".log", ".log", ".log", "index", "producers", "directory", "checkpoint", ".wal"])
    const parent = target === ".wal" ? `${DATA}/wal` : target === "checkpoint" ? DATA : directory
    // Spare a segment that was never listed: its name may be used again, and the repair would then hit that file.
    const isGarbage = (name: string) => target === ".log" && !history.usedNames.has(`${parent}/${name}`)
    const names = disk
      .list(parent)
      .filter(
        (name) => target === "directory" || (name.includes(target) && !isGarbage(name) && !name.endsWith(".stray"))
      )
    if (names.length === 0 || (parent !== directory && history.nodeDamage.length > 0)) return
    const name = random.pick(names)
    const mayLoseEnd = target !== ".wal" || Number.parseInt(name, 10) < provenBelow
    const damage =
      target === "directory"
        ? deleteDirectory(disk, directory)
        : damageFile(disk, `${parent}/${name}`, random, mayLoseEnd)
    history.say(damage.detail)
    history.hasHadFault = true
    if (target === "directory") history.planted.length = 0
    history.reached(`damage: ${damage.kind}${target === "directory" ? "" : `, ${target}`}`)
    if (parent !== directory) history.nodeDamage.push(damage)
    else if (target === "directory" || isData(name)) model.damage.push(damage)
    if (damage.paths.some((path) => path.endsWith(".snapshot"))) model.excuses.snapshotLost(model.states.at(-1)!.log)
    if (parent === directory) model.mayFail = true
    else if (target === ".wal") for (const log of history.logs) log.mayFail = true
  }

  /** Restores the damaged files of the partitions, after which all their records must be readable again. */
  #repair(random: Prng): void {
    const history = this.#history
    if (history.logs.every(({ damage }) => damage.length === 0)) return
    const disk = (random.chance(0.5) ? this.#stop(random) : this.#end(random)).service
    history.say("the damaged files are restored")
    history.reached("damage: restored from a backup")
    for (const log of history.logs) for (const damage of log.damage.splice(0).reverse()) damage.repair(disk)
  }
}
