/** A headless browser for tests. */
import { existsSync } from "node:fs"
import { readFile } from "node:fs/promises"
import type { RunningNode } from "@chronik-effect/server/config/StartReport.ts"
import axe from "axe-core"
import { type Browser, chromium, type Locator, type Page } from "playwright-core"
import { expect } from "vitest"
import { call } from "../../../test/support/AdminPort.ts"

const PROGRAM = ["/usr/bin/chromium", "/usr/bin/chromium-browser", "/usr/bin/google-chrome"].find(existsSync)

/** Each window would otherwise load two pages for its address bar and start a spare process, which takes a second. */
const UNUSED_FEATURES = "WebUIOmniboxPopup,WebUIOmniboxAimPopup,SpareRendererForSitePerProcess"
/** Playwright disables these. Chromium reads only the last `--disable-features`, so that must repeat them. */
const PLAYWRIGHT_FEATURES =
  "AimEnabled,AvoidCorsURLLoaderRestartOnRedirect,AvoidUnnecessaryBeforeUnloadCheckSync,DestroyProfileOnBrowserClose," +
  "HttpsFirstBalancedModeAutoEnable,HttpsUpgrades,LensOverlay,MediaRouter,NetworkTimeServiceQuerying," +
  "OptimizationHints,PaintHolding,PreconnectToSearch,SuppressFullscreenFromUnfocusedView,ThirdPartyStoragePartitioning"
const FLAGS = ["--no-sandbox", "--disable-gpu", `--disable-features=${PLAYWRIGHT_FEATURES},${UNUSED_FEATURES}`]

/** Launches the browser without its sandbox, which the system does not allow for root in a container. */
export const openBrowser = (): Promise<Browser> => chromium.launch({ executablePath: PROGRAM!, args: FLAGS })

export interface WatchedPage {
  readonly page: Page
  /** The page's console errors and warnings, including exceptions and policy violations. */
  readonly errors: ReadonlyArray<string>
  readonly requestedUrls: ReadonlyArray<string>
}

export async function openPage(browser: Browser, url: string): Promise<WatchedPage> {
  const page = await browser.newPage()
  page.setDefaultTimeout(20_000)
  const errors: Array<string> = []
  const requestedUrls: Array<string> = []
  page.on("console", (message) => {
    if (message.type() === "error" || message.type() === "warning") errors.push(message.text())
  })
  page.on("pageerror", (error) => errors.push(error.message))
  page.on("request", (request) => requestedUrls.push(request.url()))
  await page.goto(url)
  return { page, errors, requestedUrls }
}

/** Runs axe-core's default rules, and its color rules in the dark theme. */
export async function expectAccessible(page: Page): Promise<void> {
  if (await page.evaluate("typeof axe === 'undefined'")) await page.evaluate(axe.source)
  for (const colorScheme of ["light", "dark"] as const) {
    await page.emulateMedia({ colorScheme })
    const options = {
      resultTypes: ["violations"],
      ...(colorScheme === "dark" && { runOnly: ["color-contrast", "link-in-text-block"] })
    }
    const violations = await page.evaluate<Array<axe.Result>>(
      `axe.run(${JSON.stringify(options)}).then((all) => all.violations)`
    )
    const found = violations.map(({ id, nodes: [first] }) => `${id}: ${first?.html} ${first?.failureSummary}`)
    expect.soft(found, `${page.url()} (${colorScheme})`).toEqual([])
  }
}

/** Text that would add elements to the page and change its title if the console rendered it as HTML. */
export const MARKUP = '<img src="/x" onerror="document.title = 1"><b>bold</b>'

export const urlOf = (node: RunningNode): string => `http://localhost:${node.report.admin!.port}/`

/** A node, and a browser tab with its console. Many tests share one, because a new tab is costly. */
export class Session {
  readonly node: RunningNode
  readonly page: Page
  readonly errors: ReadonlyArray<string>

  constructor(node: RunningNode, { page, errors }: WatchedPage) {
    this.node = node
    this.page = page
    this.errors = errors
  }

  /** Makes an admin call that must succeed. */
  async call<A = unknown>(tag: string, payload: unknown): Promise<A> {
    const response = await call(this.node, tag, payload)
    expect(response.status, response.text).toBe(200)
    return response.json as A
  }

  async open(...route: ReadonlyArray<string | number>): Promise<Page> {
    await this.page.goto(`${urlOf(this.node)}#/${route.map((part) => encodeURIComponent(part)).join("/")}`)
    return this.page
  }

  /** Clicks a button, and returns the file that the browser downloads. */
  async download(button: Locator): Promise<Buffer> {
    const [file] = await Promise.all([this.page.waitForEvent("download"), button.click()])
    return readFile(await file.path())
  }

  /** Waits until the elements have exactly these texts. */
  async expectTexts(selector: string, texts: ReadonlyArray<unknown>): Promise<void> {
    await expect.poll(() => this.page.locator(selector).allTextContents()).toEqual(texts)
  }

  /** Also checks the accessibility of the current view. */
  async expectNoMarkup(): Promise<void> {
    expect([await this.page.locator("img, b").count(), await this.page.title()]).toEqual([0, "chronik-effect"])
    await expectAccessible(this.page)
  }
}
