import { expect, it } from "vitest"
import { expectAccessible, openBrowser, openPage, urlOf } from "../../packages/console/test/Browser.ts"
import { Site } from "../support/Site.ts"
import { CLUSTER_CASES } from "./ClusterCases.ts"

it("the console lists a condition with its remedy, until it clears", { tags: ["chromium"] }, async () => {
  await using site = new Site()
  const { remedy } = await CLUSTER_CASES["unfinished-restore"](site)
  await using browser = await openBrowser()
  const { page, errors } = await openPage(browser, urlOf(site.node()))

  await page.getByRole("heading", { name: "The cluster has a problem: unfinished-restore" }).waitFor()
  const text = await page.getByRole("region", { name: "Conditions" }).getByRole("listitem").innerText()
  expect(text).toContain("problem unfinished-restore: The restore of topic orders is unfinished")
  expect(text.match(/run it again, or delete the topic/g)).toHaveLength(1)
  await expectAccessible(page)

  await remedy()
  await page.getByRole("region", { name: "Conditions" }).waitFor({ state: "detached" })
  expect(errors).toEqual([])
})
