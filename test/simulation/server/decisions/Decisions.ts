/** The decisions to delete, expire, acknowledge or report "healthy", each in a situation in which that could be wrong. */
import { keepsTimeline, keepsUnprovenRecords, startsTimeline, sweeps, syncs, syncsBlind, verifies } from "./Archives.ts"
import { keepsJobs, movesJob, redrives } from "./Jobs.ts"
import { diagnoses, shows, warns } from "./Reports.ts"
import { archived, blindFollower, nodeDown, queue, shop, stuckGroups, transaction } from "./Situations.ts"
import type { Decision } from "./Sweep.ts"
import { acknowledges } from "./Writes.ts"

/** A share group's lag comes from its coordinator, so the end before it may be unknown. */
const SHARE_LAGS = /^(\S+ \d+ \d+) (?:\d+|-)( \d+)|\d+ delayed or retrying jobs/

/** Chooses the faults that a decision with costly runs gets for every commit. */
const costly = (decision: Decision, quick = /error$/): Decision => ({ ...decision, quick })

export const DECISIONS: ReadonlyArray<Decision> = [
  diagnoses(blindFollower, "archive-unreadable"),
  diagnoses(stuckGroups, "group-stuck", "unread-records-deleted"),
  diagnoses(nodeDown, "down", "under-replicated"),
  shows("cluster status", nodeDown, /Node \d, down|\d+ under-replicated/),
  shows("group describe billing", shop, /^\S+ \d+ \d+ \d+ \d+/),
  costly(shows("group describe workers", queue, SHARE_LAGS)),
  costly(shows("group jobs workers", queue, /\d+ (?:waiting|dead) jobs/)),
  shows("transaction find-hanging --older-than 1", transaction("hangs"), /orders/),
  warns("topic delete orders --dry-run", archived, /have not read: billing/),
  warns("topic delete jobs --dry-run", queue, /3 delayed or retrying jobs/),
  warns("topic delete-records orders --all --dry-run", shop, /have not read: billing/),
  warns("topic alter orders --set retention.ms=1 --dry-run", shop, /deletes up to 6 records/),
  warns("topic alter jobs --set retention.ms=1 --set retention.unfinished=expire --dry-run", queue, /workers/),
  warns("config alter broker --set log.retention.ms=1 --dry-run", shop, /deletes up to 6 records/),
  warns("group reset billing --to-latest", shop, /orders 1 1 3/),
  costly(warns("group reset workers --to-latest", queue, /3 delayed or retrying jobs/)),
  warns("group delete billing --dry-run", shop, /4 unread records/),
  costly(warns("group delete workers --dry-run", queue, /2 records of queue.retry/)),
  costly(warns("group delete-offsets workers --topic jobs --dry-run", queue, /6 unread records/)),
  warns("group discard workers --all --dry-run", queue, /2 dead jobs/),
  warns("transaction abort orders 0 3 --dry-run", transaction("runs"), /warning/),
  warns("cluster remove-node 2 --fewer-replicas --dry-run", nodeDown, /other nodes are down/),
  warns("cluster reassign orders --replication-factor 1 --dry-run", shop, /1 replica instead of 3/),
  keepsJobs("keep"),
  keepsJobs("auto"),
  costly(redrives),
  movesJob,
  acknowledges("a record", 3),
  acknowledges("a record", 2),
  acknowledges("an offset", 2),
  costly(syncs),
  syncsBlind,
  verifies,
  costly(keepsUnprovenRecords, /get #\/packs.*call [12]\)/),
  costly(sweeps),
  costly(startsTimeline, /list #\/journal\/.*no first key/),
  keepsTimeline
]
