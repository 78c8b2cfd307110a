import assert from "node:assert/strict";
import { after, before, beforeEach, describe, it } from "mocha";
import type { Browser, Page } from "puppeteer-core";
import { skipWithout } from "../world/support/prerequisites";
import { startBrowser, troubledPage } from "./browser";

const PHONE = { width: 360, height: 740, isMobile: true, deviceScaleFactor: 2 };

describe("the page of an inspection in a browser @long", function () {
    this.timeout("10m");
    let browser: Browser | undefined;
    let html: string;
    let page: Page;
    const told: string[] = [];

    before(async function () {
        skipWithout(this, "chromium");
        html = await troubledPage();
        browser = await startBrowser();
    });
    after(() => browser?.close());

    beforeEach(async () => {
        page = (await browser?.newPage()) ?? assert.fail();
        page.setDefaultTimeout(0);
        told.length = 0;
        page.on("request", (request) => told.push(`asks for ${request.url()}`));
        page.on("console", (message) => told.push(message.text()));
        page.on("pageerror", (error) => told.push(String(error)));
        await page.setViewport(PHONE);
        await page.setContent(html);
    });
    afterEach(() => page.close());

    /** The answer of an expression in the page. */
    const ask = <T>(expression: string): Promise<T> => page.evaluate(expression) as Promise<T>;
    const colours = (): Promise<string[]> =>
        ask("[...document.querySelectorAll('body, .as-described')].map((one) => getComputedStyle(one).color)");

    it("asks the network for nothing, and has nothing to complain of", () => {
        assert.match(html, /ghost/);
        assert.deepEqual(told, []);
    });

    it("is no wider than a phone", async () => {
        assert.equal(await ask("document.documentElement.scrollWidth"), PHONE.width);
    });

    it("keeps each name in the picture inside its circle", async () => {
        const widthOf = (selector: string): string => `seat.querySelector("${selector}").getBoundingClientRect().width`;
        const rooms = await ask<number[]>(
            `[...document.querySelectorAll("svg g")].map((seat) => ${widthOf("circle")} - ${widthOf(".name")})`,
        );
        assert.equal(rooms.length, 4);
        assert.ok(Math.min(...rooms) > 0, rooms.join());
    });

    it("is light, dark where the reader's screen is, and light again on paper", async () => {
        const light = await colours();
        await page.emulateMediaFeatures([{ name: "prefers-color-scheme", value: "dark" }]);
        const dark = await colours();
        assert.ok(dark.every((colour, i) => colour !== light[i]));
        await page.emulateMediaType("print");
        assert.deepEqual(await colours(), light);
    });

    it("can be printed", async () => {
        const pdf = Buffer.from(await page.pdf({ format: "A4", timeout: 0 })).toString("latin1");
        assert.match(pdf, /^%PDF-/);
        assert.ok((pdf.match(/\/Type \/Page\b/g)?.length ?? 0) >= 1);
    });
});
