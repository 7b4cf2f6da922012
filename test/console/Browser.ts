/** A headless browser for tests, if the host has one. */
import { existsSync } from "node:fs"
import { type Browser, chromium, type Page } from "playwright-core"

const PROGRAM = ["/usr/bin/chromium", "/usr/bin/chromium-browser", "/usr/bin/google-chrome"].find(existsSync)

export const hasBrowser = PROGRAM !== undefined

/** Launches the browser without its sandbox, which the system does not allow for root in a container. */
export const openBrowser = (): Promise<Browser> =>
  chromium.launch({ executablePath: PROGRAM!, args: ["--no-sandbox", "--disable-gpu"] })

export interface Watched {
  readonly page: Page
  /** The page's console errors and warnings, including exceptions and policy violations. */
  readonly complaints: ReadonlyArray<string>
  readonly asked: ReadonlyArray<string>
}

export async function openPage(browser: Browser, url: string): Promise<Watched> {
  const page = await browser.newPage()
  page.setDefaultTimeout(20_000)
  const complaints: Array<string> = []
  const asked: Array<string> = []
  page.on("console", (message) => {
    if (message.type() === "error" || message.type() === "warning") complaints.push(message.text())
  })
  page.on("pageerror", (error) => complaints.push(error.message))
  page.on("request", (request) => asked.push(request.url()))
  await page.goto(url)
  return { page, complaints, asked }
}
