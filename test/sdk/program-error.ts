import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import * as runtimeState from "@pulumi/pulumi/runtime/state";
import { InputError } from "../../provider/basics/errors";
import { startMocks } from "../world/support/mocks";

/** Gives a program its own runtime state, as the Automation API does. The SDK does not export its type. */
const { withLocalStorage } = runtimeState as unknown as {
    readonly withLocalStorage: (program: () => Promise<void>) => Promise<void>;
};

/**
 * Runs a program that must fail before it registers a node, and returns the error's message. Pulumi's runtime receives
 * the error of an Output as an unhandled rejection.
 */
export async function programErrorOf(program: () => unknown): Promise<string> {
    const errors: unknown[] = [];
    const listeners = process.listeners("unhandledRejection");
    process.removeAllListeners("unhandledRejection").on("unhandledRejection", (error) => errors.push(error));
    try {
        await withLocalStorage(async () => {
            const registered = startMocks();
            try {
                program();
            } catch (error) {
                errors.push(error);
            }
            for (let attempt = 0; attempt < 100 && errors.length === 0; attempt++) await sleep(20);
            // Every Output that is derived from the invalid one rejects too.
            for (let count = 0; count < errors.length;) {
                count = errors.length;
                await sleep(20);
            }
            assert.deepEqual(
                registered.filter(({ inputs }) => "host" in inputs).map(({ name }) => name),
                [],
            );
        });
    } finally {
        process.removeAllListeners("unhandledRejection");
        for (const listener of listeners) process.on("unhandledRejection", listener);
    }
    const [error] = errors;
    assert.ok(error instanceof InputError, `expected an InputError, got ${String(error)}`);
    return error.message;
}
