/** Reads the console's pages as a user. */
import type { Browser } from "playwright-core"
import { expect } from "vitest"
import { openBrowser, openPage } from "../../../packages/console/test/Browser.ts"
import type { User } from "./User.ts"

/** Returns the pages of a team's data, each with a text that its owner sees once it has loaded. */
const pagesOf = ({ name, marker }: User): Readonly<Record<string, string>> => ({
  [`#/topics/${name}.orders`]: marker,
  [`#/topics/${name}.orders/consumers`]: `${name}.billing`,
  [`#/topics/${name}.orders/partitions`]: "Delete records",
  [`#/topics/${name}.orders/configs`]: "retention.ms",
  [`#/topics/dlq.${name}.workers`]: marker,
  [`#/groups/${name}.billing`]: `${name}.orders`,
  [`#/groups/${name}.workers`]: marker,
  [`#/schemas/subjects/${name}.people-value`]: marker,
  [`#/transactions/${name}.checkout`]: "CompleteCommit"
})

/** All tours share the browser. Each has a page with its own storage. */
let browser: Promise<Browser> | undefined

export const closeBrowser = async (): Promise<void> => (await browser)?.close()

/** Opens the pages of the navigation, and those of `owner`, which must show any other user a denial. */
export async function tour(user: User, owner: User): Promise<void> {
  browser ??= openBrowser()
  const url = `http://127.0.0.1:${user.nodes[2]!.admin}/`
  await using page = (await openPage(await browser, url)).page
  page.setDefaultTimeout(60_000)
  await page.getByLabel("User").fill(user.name)
  await page.getByLabel("Password").fill(user.password)
  await page.getByRole("button", { name: "Sign in" }).click()
  await page.locator("nav").getByText(`User:${user.name}`).waitFor()
  // The navigation has every page until it knows the user's permissions.
  await page.locator("nav").getByText("ACLs").waitFor({ state: "detached" })
  let visits = 0
  const read = async (route: string, text: string | RegExp): Promise<void> => {
    // A new query reloads the console. Otherwise, the text could come from the previous page.
    await page.goto(`${url}?visit=${++visits}${route}`)
    const loaded = page.locator("nav + main:not(:has([aria-busy=true]))")
    await expect.poll(() => loaded.textContent(), { message: route }).toMatch(text)
    user.see(`console ${route}`, await page.content())
  }
  const links = await page.locator("nav li a").all()
  for (const route of await Promise.all(links.map((link) => link.getAttribute("href")))) await read(route!, /./)
  for (const [route, text] of Object.entries(pagesOf(owner))) await read(route, user === owner ? text : /permission/)
}
