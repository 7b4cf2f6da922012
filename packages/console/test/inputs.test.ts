/** What the console makes of a user's input, on a node with logins, ACLs and a schema registry. */
import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import type { Browser } from "playwright-core"
import { afterAll, afterEach, beforeAll, describe } from "vitest"
import { ADMIN_KEY, startSecuredNode } from "../../../test/access/matrix/SecuredNode.ts"
import { openBrowser, openPage } from "./Browser.ts"
import { entryCases } from "./EntryCases.ts"
import { findingCases } from "./FindingCases.ts"
import { SecuredTab, signIn } from "./SecuredTab.ts"
import { userCases } from "./UserCases.ts"

describe("the console's inputs", { tags: ["chromium"], timeout: 120_000 }, () => {
  let browser: Browser
  let tab: SecuredTab
  beforeAll(async () => {
    const node = await startSecuredNode()
    browser = await openBrowser()
    const { page } = await openPage(browser, `${node.adminUrl}/#/topics`)
    tab = new SecuredTab(node, connectAdmin({ address: node.adminUrl, key: ADMIN_KEY }), page)
    await signIn(page, "root", "root-secret")
  }, 120_000)
  afterEach(() => tab.page.keyboard.press("Escape"))
  afterAll(async () => {
    await browser?.close()
    await tab?.node.close()
  })
  entryCases(() => tab)
  findingCases(() => tab)
  userCases(() => tab)
})
