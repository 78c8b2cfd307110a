import assert from "node:assert/strict";
import { InputError } from "../../provider/basics/errors";
import { formatWarnings, type HostsFile, readHostsFile, type ReadOptions } from "../../provider/hosts-file";
import type { RawObject } from "../../provider/model/raw-object";
import { newSshKey } from "../world/support/ssh-key";

export const KEY = newSshKey();
export const SSH = "ssh: { address: 192.0.2.1, keyPath: id }";

/** A k0sctl.yaml with these hosts, the first on line 5. */
export function k0sctl(...hosts: readonly string[]): string {
    return `apiVersion: k0sctl.k0sproject.io/v1beta1\nkind: Cluster\nspec:\n  hosts:\n${hosts.map((host) => `    - { ${host} }\n`).join("")}`;
}

/** A k0sctl.yaml with one controller that has these fields. */
export function withFields(fields: string): string {
    return k0sctl(`role: controller+worker, ${SSH}, ${fields}`);
}

export function read(content: string | Buffer, options: ReadOptions = {}): HostsFile {
    return readHostsFile(content, {
        name: "f",
        readKey: () => KEY,
        resolvePath: (path) => `/here/${path}`,
        ...options,
    });
}

export function warningsOf({ name, warnings }: HostsFile): string {
    return formatWarnings(name, warnings).join("\n");
}

export function errorsOf(content: string | Buffer, options: ReadOptions = {}): string {
    try {
        read(content, options);
    } catch (error) {
        assert.ok(error instanceof InputError, String(error));
        return error.evidence;
    }
    return assert.fail("the file was accepted");
}

/** Compares the given inputs of the first node. */
export function assertInputs({ nodes: [node] }: HostsFile, expected: RawObject): void {
    assert.deepEqual(Object.fromEntries(Object.keys(expected).map((name) => [name, node?.args[name]])), expected);
}
