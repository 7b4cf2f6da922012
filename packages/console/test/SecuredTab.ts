/** A browser tab in which a super user has signed in to a secured node. */
import { readFile } from "node:fs/promises"
import type { connectAdmin } from "@chronik-effect/admin/promises.ts"
import type { Locator, Page } from "playwright-core"
import { expect } from "vitest"
import type { SecuredNode } from "../../../test/access/matrix/SecuredNode.ts"

type Admin = ReturnType<typeof connectAdmin>

export async function signIn(page: Page, user: string, password: string): Promise<void> {
  await page.getByLabel("User").fill(user)
  await page.getByLabel("Password").fill(password)
  await page.getByRole("button", { name: "Sign in" }).click()
  await page.locator("nav").getByText(`User:${user}`).waitFor()
}

export class SecuredTab {
  readonly node: SecuredNode
  readonly admin: Admin
  readonly page: Page
  readonly dialog: Locator
  readonly submit: Locator

  constructor(node: SecuredNode, admin: Admin, page: Page) {
    this.node = node
    this.admin = admin
    this.page = page
    this.dialog = page.locator("dialog")
    this.submit = page.locator("dialog [type=submit]")
  }

  /** Opens a route, and waits for the heading of its page. */
  async open(route: string, heading = route.split(/[/?]/)[1]!): Promise<Page> {
    await this.page.goto(`${this.node.adminUrl}/#/${route}`)
    await this.page.locator("h1").getByText(heading, { exact: true }).waitFor()
    return this.page
  }

  /** Finds the button by its text, because a search by role is slow in a long list. */
  click(text: string): Promise<void> {
    return this.page.locator(`button:text-is("${text}")`).first().click()
  }

  fill(label: string, text: string): Promise<void> {
    return this.dialog.getByLabel(label, { exact: true }).fill(text)
  }

  expectTexts(selector: string, texts: ReadonlyArray<unknown>): Promise<void> {
    return expect.poll(() => this.page.locator(selector).allTextContents()).toEqual(texts)
  }

  /** Exports the records of the open topic, and returns the file's lines. */
  async export(format = "decoded"): Promise<ReadonlyArray<string>> {
    await this.click("Export")
    await this.dialog.locator("select").selectOption(format)
    const [file] = await Promise.all([this.page.waitForEvent("download"), this.submit.click()])
    return (await readFile(await file.path(), "utf8")).trimEnd().split(/\r?\n/)
  }
}
