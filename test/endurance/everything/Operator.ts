/**
 * The operator's checks, as a workload. `doctor` must name each fault with its node, and must be clean afterward. The
 * users and ACLs must match their file, and no node may log a defect.
 */
import assert from "node:assert/strict"
import { readFileSync } from "node:fs"
import type { ConditionCode } from "@chronik-effect/core/conditions/Conditions.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Effect } from "effect"
import type { Finding } from "../../../packages/cli/src/commands/doctor/Findings.ts"
import { ask, untilHealthy } from "../../durability/cluster/Cluster.ts"
import type { Fault } from "../../durability/cluster/Faults.ts"
import { WAIT_MS_MAX, type Workload } from "../../durability/workloads/Workload.ts"
import type { Ended } from "../../support/CommandProcess.ts"
import { untilSuccess } from "../../support/Until.ts"
import type { SecuredCluster } from "./SecuredCluster.ts"

/** These depend on the host, and not on the scenario. A session stays extended for minutes after any short stall. */
const OF_THE_HOST: ReadonlyArray<string> = ["session-extended", "low-open-file-limit", "directory-volatile"]
/** `doctor` waits this long for a paused node. */
const TIMEOUT_SECONDS = "5"
const DEFECT = /^.*(AssertionError|TypeError|RangeError|ReferenceError).*$/m

const codeOf = ({ code, reason }: Finding): string => code ?? reason._tag
const describe = (findings: ReadonlyArray<Finding>): string =>
  findings.map((one) => `${codeOf(one)}: ${one.text}`).join("\n") || "nothing"

/** Returns the warnings and problems. */
async function doctor(site: SecuredCluster, ...flags: ReadonlyArray<string>): Promise<ReadonlyArray<Finding>> {
  const { code, stdout, stderr } = await site.run("doctor", "--json", "--timeout", TIMEOUT_SECONDS, ...flags).then(
    (stdout): Ended => ({ code: 0, stdout, stderr: "" }),
    (ended: Ended) => ended
  )
  assert(stdout !== "", `doctor has failed: ${stderr}`)
  const findings: ReadonlyArray<Finding> = JSON.parse(stdout)
  assert.equal(code, findings.some(({ level }) => level === "problem") ? 1 : 0, `doctor has exited with ${code}`)
  return findings.filter((one) => one.level !== "ok" && one.level !== "note" && !OF_THE_HOST.includes(codeOf(one)))
}

async function checkAccess(site: SecuredCluster): Promise<void> {
  const { changes } = JSON.parse(await site.run("apply", site.applyFile, "--dry-run", "--json"))
  assert.deepEqual(changes, [], "the users or the ACLs differ from their file")
  const denial = await ask(site.nodes.application, (client) => Effect.flip(client.topic("_schemas")))
  assert.equal(denial.code, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
}

/** `lasting` returns the conditions that a sound cluster has at this stage. `doctor` must report exactly those. */
export const operator = (site: SecuredCluster, lasting: () => ReadonlyArray<ConditionCode>): Workload => ({
  nodes: 3,
  settings: [],
  faults: [],
  async start({ nodes, note }) {
    const totals = { faultsNamed: 0, cleanReports: 0 }
    const look = async (...flags: ReadonlyArray<string>): Promise<ReadonlyArray<Finding>> => {
      const findings = await doctor(site, ...flags)
      note(`doctor: ${[...new Set(findings.map(codeOf))].join(", ") || "clean"}`)
      return findings
    }
    const names = async ({ condition, hit }: Fault): Promise<void> => {
      if (condition === undefined || hit.length === 0) return
      await untilSuccess(async () => {
        const findings = await look()
        const named = findings.flatMap(({ code, nodes = [] }) => (code === condition ? nodes : []))
        const isNamed = hit.every((node) => named.includes(node + 1))
        assert(isNamed, `doctor does not report ${condition} for the node, but ${describe(findings)}`)
      })
      totals.faultsNamed++
    }
    const isClean = async (...flags: ReadonlyArray<string>): Promise<void> => {
      await untilSuccess(async () => {
        const findings = await look(...flags)
        const message = `doctor should report ${lasting().join(", ") || "nothing"}, but reports ${describe(findings)}`
        assert.deepEqual(new Set(findings.map(codeOf)), new Set(lasting()), message)
      })
      totals.cleanReports++
    }
    await Promise.all([isClean(), checkAccess(site)])
    return {
      duringFault: async ({ faults }) => void (await Promise.all(faults.map(names))),
      afterFault: () => untilHealthy(nodes.operator, WAIT_MS_MAX).then(() => isClean()),
      async finish() {
        await Promise.all([isClean("--write"), checkAccess(site)])
        for (const { name, logPath } of nodes.processes) {
          const [line] = DEFECT.exec(readFileSync(logPath!, "utf8")) ?? []
          assert(line === undefined, `${name} has logged a defect: ${line}`)
        }
        return { ...totals }
      }
    }
  }
})
