/** Runs the case of each code: it provokes the condition, finds it at every entrance, follows the remedy, and sees it clear. */

import type { AdminApi } from "@chronik-effect/admin/api/AdminApi.ts"
import { CONDITIONS, type ConditionCode } from "@chronik-effect/core/conditions/Conditions.ts"
import { metricsText } from "@chronik-effect/server/admin/metrics/Metrics.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { commandLine } from "../support/CommandLine.ts"
import { Site } from "../support/Site.ts"
import { disagreementOf, evaluatesAlerts } from "./Alerts.ts"

export interface Provoked {
  /** Fields that the condition's reason must have. */
  readonly reason?: Readonly<Record<string, unknown>>
  /** Does what the table's remedy says. */
  readonly remedy: () => unknown
  /** Default: the admin client of the first running node. */
  readonly admin?: AdminApi
}

/** Starts nodes on the site, and provokes the condition. It need not wait for the condition to appear. */
export type Case = (site: Site) => Promise<Provoked>

export type Cases<R extends { readonly _tag: ConditionCode }> = { readonly [Code in R["_tag"]]: Case }

type Entry = { readonly code?: string }

const PARTS = { observation: expect.any(String), advice: expect.any(Array) }

/** Some conditions take many seconds to appear or to clear, and each poll asks every node. */
const SLOWLY = { interval: 250 }

/** The first two entrances are lists, and the others are text. */
async function readEntrances(site: Site, code: ConditionCode) {
  const output = async (...argv: ReadonlyArray<string>): Promise<string> => {
    const { stdout, stderr } = await commandLine(...argv, "-b", site.bootstrap, ...site.flags)
    expect(stdout, `${argv.join(" ")}: ${stderr}`).not.toBe("")
    return stdout
  }
  const withCode = (entries: ReadonlyArray<Entry>) => entries.filter((one) => one.code === code)
  return {
    doctorJson: withCode(JSON.parse(await output("doctor", "--json"))),
    statusJson: withCode(JSON.parse(await output("cluster", "status", "--json")).conditions),
    doctor: await output("doctor"),
    status: await output("cluster", "status")
  }
}

const scrape = (site: Site): Promise<ReadonlyArray<string>> =>
  Promise.all(site.nodes.map(({ services }) => Effect.runPromiseWith(services)(metricsText)))

/** Returns each running node's value of the metric, or undefined if it has no such series. */
const readMetric = async (site: Site, code: ConditionCode): Promise<ReadonlyArray<number | undefined>> =>
  (await scrape(site)).map((page) => {
    const series = `chronik_conditions{code="${code}",severity="${CONDITIONS[code].severity}"} `
    const line = page.split("\n").find((one) => one.startsWith(series))
    return line === undefined ? undefined : Number(line.slice(series.length))
  })

async function compareWithAlerts(site: Site, code: ConditionCode): Promise<string> {
  const { stdout } = await commandLine("doctor", "--json", "-b", site.bootstrap, ...site.flags)
  const found = JSON.parse(stdout).flatMap((one: Entry) => one.code ?? [])
  return disagreementOf(site.folder, await scrape(site), code, found)
}

/** A group's condition is listed only by `doctor`, and has its own metric. */
async function checkGroup(code: ConditionCode, provoke: Case): Promise<void> {
  await using site = new Site()
  const provoked = await provoke(site)
  const { severity, remedy, isFoundByClient = false } = CONDITIONS[code]
  const reason = expect.objectContaining({ _tag: code, ...provoked.reason })
  const read = async () => ({
    found: (await readEntrances(site, code)).doctorJson,
    isCounted: (await scrape(site)).some((page) => page.includes(`,code="${code}",`))
  })
  const found = [expect.objectContaining({ code, severity, remedy, reason, ...PARTS })]
  await expect.poll(read, SLOWLY).toEqual({ found, isCounted: !isFoundByClient })
  if (evaluatesAlerts) await expect.poll(() => compareWithAlerts(site, code)).toBe("")
  await provoked.remedy()
  await expect.poll(read, SLOWLY).toEqual({ found: [], isCounted: false })
}

async function check(code: ConditionCode, provoke: Case): Promise<void> {
  if (CONDITIONS[code].isOfGroup) return checkGroup(code, provoke)
  await using site = new Site()
  const provoked = await provoke(site)
  const { severity, remedy, isFoundByClient = false } = CONDITIONS[code]
  const readAdmin = async () => (await (provoked.admin ?? site.nodes[0]!.admin).cluster()).conditions
  const reason = expect.objectContaining({ _tag: code, ...provoked.reason })
  const listed = expect.arrayContaining([expect.objectContaining({ code, severity, remedy, reason, ...PARTS })])
  const namesCode = new RegExp(`troubleshooting\\.md:.* ${code}[,.]`)
  const named = expect.stringMatching(namesCode)
  const isCounted = async () => (await readMetric(site, code)).some((value) => value !== undefined && value > 0)

  await expect.poll(readAdmin, SLOWLY).toEqual(listed)
  await expect
    .poll(() => readEntrances(site, code), SLOWLY)
    .toEqual({ doctorJson: listed, statusJson: listed, doctor: named, status: named })
  await expect.poll(isCounted, { message: "the metric counts the condition" }).toBe(!isFoundByClient)
  if (evaluatesAlerts) await expect.poll(() => compareWithAlerts(site, code)).toBe("")

  await provoked.remedy()

  await expect.poll(async () => (await readAdmin())?.filter((one) => one.code === code), SLOWLY).toEqual([])
  const unnamed = expect.not.stringMatching(namesCode)
  await expect
    .poll(() => readEntrances(site, code), SLOWLY)
    .toEqual({ doctorJson: [], statusJson: [], doctor: unnamed, status: unnamed })
  await expect.poll(() => readMetric(site, code)).toEqual(site.nodes.map(() => (isFoundByClient ? undefined : 0)))
}

/** Declares one test per case, named by its code. */
export function testCases(cases: Partial<Record<ConditionCode, Case>>): void {
  for (const [code, provoke] of Object.entries(cases)) it(code, () => check(code as ConditionCode, provoke))
}
