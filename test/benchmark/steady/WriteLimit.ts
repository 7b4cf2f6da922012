/**
 * Limits the disk writes per second of processes with Linux's control groups. The kernel grants the writes in time slices,
 * so a process writes at full speed until it has used a slice's share, and then waits for the next slice.
 */
import { execFileSync } from "node:child_process"
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { deviceOf } from "../Host.ts"

/** Version 1 limits the writes that a process syncs, but not the kernel's writeback in the background. */
export const IS_CGROUP_V1: boolean = existsSync("/sys/fs/cgroup/blkio")

const PROBE_IOPS = 20
const PROBE_WRITES = 8
const EXIT_POLLS_MAX = 200

/** The flag `r+` keeps a directory that is not a control group from accepting the setting. */
const set = (group: string, file: string, text: string): void => writeFileSync(join(group, file), text, { flag: "r+" })

function setLimit(group: string, folder: string, iops: number): void {
  const device = `/sys/dev/block/${deviceOf(folder)}`
  if (!existsSync(device)) throw new Error(`${folder} is not on a block device`)
  // The kernel limits only whole disks.
  const disk = readFileSync(existsSync(`${device}/partition`) ? `${device}/../dev` : `${device}/dev`, "utf8").trim()
  if (IS_CGROUP_V1) set(group, "blkio.throttle.write_iops_device", `${disk} ${iops}`)
  else set(group, "io.max", `${disk} wiops=${iops}`)
}

function createGroup(node: number): string {
  const group = join("/sys/fs/cgroup", IS_CGROUP_V1 ? "blkio" : "", `chronik-steady-${process.pid}-${node}`)
  const members = join(group, IS_CGROUP_V1 ? "tasks" : "cgroup.threads")
  mkdirSync(group)
  process.on("exit", () => {
    // After a signal, the brokers have only just been killed.
    for (let i = 0; i < EXIT_POLLS_MAX && existsSync(members) && readFileSync(members).length > 0; i++) {
      execFileSync("sleep", ["0.05"])
    }
    rmdirSync(group)
  })
  return group
}

/** Checks that a low limit slows down buffered writes that are synced. */
function probe(group: string, folder: string): void {
  setLimit(group, folder, PROBE_IOPS)
  const script = `echo $$ > "$0/cgroup.procs" && exec dd if=/dev/zero of=probe bs=4k count=${PROBE_WRITES} oflag=dsync`
  const beganMs = performance.now()
  execFileSync("sh", ["-c", script, group], { cwd: folder, stdio: "pipe" })
  const iops = (PROBE_WRITES * 1_000) / (performance.now() - beganMs)
  if (iops > 2 * PROBE_IOPS) throw new Error("the kernel accepts a limit, but does not apply it")
}

/** Creates a group per node, as if each had its own volume. The returned function moves the nodes into the groups. */
export function makeWriteLimit(folder: string, nodes: number, iops: number): (pids: ReadonlyArray<number>) => void {
  try {
    const groups = Array.from({ length: nodes }, (_, i) => createGroup(i + 1))
    probe(groups[0]!, folder)
    for (const group of groups) setLimit(group, folder, iops)
    return (pids) => {
      for (const [i, pid] of pids.entries()) set(groups[i]!, "cgroup.procs", String(pid))
    }
  } catch (cause) {
    const needs = "It needs root, the blkio or io controller in /sys/fs/cgroup, and a --dir on a block device."
    throw new Error(`--iops cannot limit the writes (${cause}). ${needs}`, { cause })
  }
}
