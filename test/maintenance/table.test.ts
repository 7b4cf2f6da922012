/**
 * Every procedure in every state. A pair must have the outcome that the procedure has on a calm cluster, also after a
 * restart of all nodes. Only the pairs in `ERRORS` fail first, and they must get that outcome when they are repeated.
 */
import { describe, expect, it } from "vitest"
import { renewCertificate, replaceNode, restoreFromArchive, upgrade } from "./NodeProcedures.ts"
import {
  applyFile,
  backUp,
  backUpQueue,
  createTopic,
  growTopic,
  type Procedure,
  RECORDS,
  redriveJob,
  sendDelayedJob,
  startWorker
} from "./Procedures.ts"
import * as States from "./States.ts"
import { type Ending, type Endings, trial } from "./Trial.ts"

const STATES = {
  "a calm cluster": States.calm,
  "partitions move": States.move,
  "a node is being removed": States.removal,
  "a lost node is being removed": States.removalOfLostNode,
  "a node is down": States.nodeDown,
  "a transaction is open": States.openTransaction,
  "the clock has stepped ahead": States.clockAhead,
  "the clock has stepped far ahead": States.clockFarAhead,
  "the clock has stepped back": States.clockBack,
  "one node's clock has stepped far ahead": States.oneClockAhead,
  "one node's clock has stepped back": States.oneClockBack,
  "an upgrade is held": States.heldUpgrade
}

/** These share one cluster per state. */
const SHARING = {
  "create a topic": createTopic,
  "grow a topic": growTopic,
  "send a first delayed job": sendDelayedJob,
  "start a first worker": startWorker,
  "redrive a first dead job": redriveJob,
  "apply a file": applyFile,
  "back up and restore": backUp
}

const ALONE = {
  "back up a job queue": backUpQueue,
  "restore from the archive": restoreFromArchive,
  "renew the certificates": renewCertificate,
  "replace a node": replaceNode,
  upgrade
}

type StateName = keyof typeof STATES
type ProcedureName = keyof typeof SHARING | keyof typeof ALONE

/** The pairs that end in an error, each with a part of its message. */
const ERRORS: { readonly [State in StateName]?: { readonly [Name in ProcedureName]?: string } } = {
  "a node is down": {
    "back up and restore": "needs 3 replicas, but node 3 is down",
    "restore from the archive": "needs 3 replicas, but node 3 is down",
    "replace a node": "These other nodes are down: 3",
    upgrade: "Node 3 is down"
  },
  "a lost node is being removed": { upgrade: "Node 3 is down" },
  "a transaction is open": {
    // The command exits with 0, but warns.
    "back up and restore": "open transaction",
    "back up a job queue": "would lack the records behind an open transaction"
  }
}

/** Only catches hangs. The first test of a trial runs all of it, and may have to run the calm trial first. */
const TIMEOUT_MS = 600_000

function expectEnding(ending: Ending, reason: string | undefined): void {
  if (reason !== undefined) expect(ending.error).toMatchObject({ message: expect.stringContaining(reason) })
  else if ("error" in ending) throw ending.error
  if ("laterError" in ending) throw ending.laterError
}

function testPairs(
  procedures: { readonly [Name in ProcedureName]?: Procedure },
  options: { tags?: Array<string> }
): void {
  const trials = new Map<States.State, Promise<Endings>>()
  const endingsIn = (state: States.State): Promise<Endings> => {
    const run = async () =>
      trial(state, Object.values(procedures), state === States.calm ? undefined : await endingsIn(States.calm))
    return trials.get(state) ?? trials.set(state, run()).get(state)!
  }
  describe.each(Object.keys(STATES) as Array<StateName>)("%s:", (stateName) => {
    for (const [name, procedure] of Object.entries(procedures)) {
      it(name, { ...options, timeout: TIMEOUT_MS }, async () => {
        const { topic } = procedure
        const calm = (await endingsIn(States.calm)).get(procedure)!.outcome
        const ending = (await endingsIn(STATES[stateName])).get(procedure)!
        expectEnding(ending, ERRORS[stateName]?.[name as ProcedureName])
        expect(ending.outcome).toEqual(calm)
        expect(ending.restarted, "after the restart").toEqual(calm)
        expect(calm).toMatchObject(procedure.calm)
        expect(calm).toMatchObject({
          topics: { [topic]: { replicas: expect.arrayContaining([3]), records: expect.arrayContaining(RECORDS) } },
          internalReplicas: new Set([3]),
          committed: { [`${topic}-0`]: 1, [`${topic}-1`]: 1 }
        })
      })
    }
  })
}

testPairs(SHARING, {})
for (const [name, procedure] of Object.entries(ALONE)) testPairs({ [name]: procedure }, { tags: ["full"] })
