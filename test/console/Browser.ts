/** A headless browser for tests, if the host has one. */
import { existsSync } from "node:fs"
import { type Browser, chromium, type Page } from "playwright-core"

const PROGRAM = ["/usr/bin/chromium", "/usr/bin/chromium-browser", "/usr/bin/google-chrome"].find(existsSync)

export const hasBrowser = PROGRAM !== undefined

/** Launches the browser without its sandbox, which the system does not allow for root in a container. */
export const openBrowser = (): Promise<Browser> =>
  chromium.launch({ executablePath: PROGRAM!, args: ["--no-sandbox", "--disable-gpu"] })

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
