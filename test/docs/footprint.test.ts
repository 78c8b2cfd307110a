import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { ETCD_SERVER } from "../../provider/adapters/etcd/client";
import { MARKER_PATH } from "../../provider/adapters/host/probe";
import { ENVIRONMENT_PATH, envLoaderPath } from "../../provider/adapters/k0s/environment";
import { JOIN_GUARD_PATH } from "../../provider/adapters/k0s/join-guard";
import { controlPlaneAccessOf } from "../../provider/adapters/k0s/network";
import { CONFIG_PATH, PORTS, TOKEN_PATH } from "../../provider/adapters/k0s/paths";
import { unitPath } from "../../provider/adapters/k0s/unit-file";
import { PRESERVE_DIRECTORY, TEMPORARY_PREFIX } from "../../provider/model/machine/directory-entries";
import { DATA_DIR } from "../../provider/model/machine/flags";
import { BACKUP_DIRECTORY } from "../../provider/stages/membership/backup-archive";
import { ETCD_MAINTENANCE_PATH } from "../../provider/stages/membership/etcd-maintenance";
import { previousBinaryPath, stagedBinaryPath } from "../../provider/stages/upgrade/binary";
import { root } from "../world/support/root";
import { readPage } from "./blocks";

/** The manual gives only the prefixes of Leases and annotations. This section has their names. */
const records = readPage("docs/development/mechanisms.md#records-in-the-cluster");
const SECTION = "docs/networking.md#ports-files-and-cluster-objects";
const page = readPage(SECTION) + records;
const source = readdirSync(join(root, "provider"), { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".ts"))
    .map((name) => readFileSync(join(root, "provider", name), "utf8"))
    .join("\n");

/** The first group of each match, sorted and without duplicates. */
function captured(text: string, pattern: RegExp): string[] {
    return [...new Set([...text.matchAll(pattern)].map(([, found = ""]) => found))].sort();
}

function assertListed(names: readonly string[]): void {
    assert.notEqual(names.length, 0);
    const listed = captured(page, /`([^`]+)`/g).flatMap((name) =>
        ["controller", "worker"].map((role) => name.replace("ROLE", role)),
    );
    assert.deepEqual(
        names.filter((name) => !listed.includes(name)),
        [],
    );
}

describe(SECTION, () => {
    it("lists every port that the provider connects to or probes", () => {
        const { konnectivity } = controlPlaneAccessOf({ node: {}, clusterWide: {}, args: [] }, "10.0.0.1");
        const listed = captured(page, /\bTCP (\d+)/g);
        const ports = [...Object.values(PORTS), ETCD_SERVER.port, konnectivity?.port];
        assert.deepEqual(
            ports.filter((port) => !listed.includes(String(port))),
            [],
        );
    });

    it("lists the paths that the provider writes to", () => {
        const binary = "/usr/local/bin/k0s";
        const services = (["systemd", "openrc"] as const).flatMap((init) =>
            (["controller", "worker"] as const).flatMap((role) => [unitPath(init, role), envLoaderPath(init, role)]),
        );
        assertListed([DATA_DIR, CONFIG_PATH, TOKEN_PATH, ENVIRONMENT_PATH, JOIN_GUARD_PATH, MARKER_PATH, ...services]);
        assertListed([stagedBinaryPath(binary), previousBinaryPath(binary), `${TEMPORARY_PREFIX}*`]);
        assertListed([ETCD_MAINTENANCE_PATH, BACKUP_DIRECTORY, PRESERVE_DIRECTORY]);
    });

    it("lists every path constant that contains the package's name", () => {
        assertListed(captured(source, /const [A-Z_]+ = "(\/[^"]*pulumi-mke[^"]*)"/g));
    });

    it("lists every Lease name", () => {
        const names = captured(source, /const [A-Z_]+_(?:LEASE|PREFIX) = "(pulumi-mke-[^"]+)"/g);
        assertListed(names.map((name) => name.replace(/-$/, "-*")));
    });

    it("lists exactly the annotations, labels and taints that the provider defines", () => {
        const defined = captured(source, /_(?:ANNOTATION(?:_PREFIX)?|LABEL|TAINT_KEY) = "(pulumi-mke\/[^"]+)"/g);
        assert.notEqual(defined.length, 0);
        assert.deepEqual(captured(page, /`(pulumi-mke\/[^`]+)`/g), defined);
    });
});
