import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { existsSync, readdirSync, readFileSync, readlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { constants, createZstdCompress, gunzipSync, gzipSync, zstdCompressSync } from "node:zlib";
import { after, before, describe, it } from "mocha";
import { Header } from "tar";
import { type Archive, readArchive } from "../../../provider/adapters/backup/archive";
import { toBuffer } from "../../../provider/adapters/backup/bytes";
import { ScratchFile } from "../../../provider/adapters/backup/scratch-file";
import { type TarEntry, packTarGz } from "../../../provider/adapters/backup/tar";
import { encryptWithPassphrase } from "../../../provider/adapters/local/age";
import { etcdSnapshot } from "../../world/support/etcd-snapshot";
import { temporaryFolder } from "../../world/support/server-process";
import { archiveEntries } from "../../world/support/unpack";

const KEY = "/etc/k0s/encryption.yaml";
const CONFIG = JSON.stringify({ spec: { api: { extraArgs: { "encryption-provider-config": KEY } } } });

const zstd = (content: Buffer): Buffer => zstdCompressSync(content, { params: { [constants.ZSTD_c_checksumFlag]: 1 } });

describe("reading a backup archive", function () {
    this.timeout("1m");
    const folder = temporaryFolder("archive");
    const path = join(folder.path, "backup");
    let entries: TarEntry<Buffer>[];
    after(() => folder.remove());

    /** Issued by `ca`, or self-signed. */
    function certificate(name: string, address: string, ca?: string): Buffer {
        const issuer = ca === undefined ? [] : ["-CA", `${ca}.crt`, "-CAkey", `${ca}.key`];
        const request = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ${name}.key -out ${name}.crt`;
        const names = ["-subj", `/CN=${name}`, "-addext", `subjectAltName=IP:${address}`];
        execFileSync("openssl", [...request.split(" "), ...names, ...issuer], { cwd: folder.path, stdio: "pipe" });
        return readFileSync(join(folder.path, `${name}.crt`));
    }

    before(() => {
        const ca = certificate("custom", "127.0.0.1");
        const contents = {
            "etcd-snapshot.db": etcdSnapshot({ clusterId: "uid", members: [] }),
            "k0s.yaml": CONFIG,
            "pki/ca.crt": ca,
            "pki/etcd/ca.crt": ca,
            "pki/server.crt": certificate("server", "10.0.0.1", "custom"),
            "pki/etcd/peer.crt": certificate("peer", "10.0.0.1", "custom"),
            "pki/k0s-api.crt": certificate("bought", "10.0.0.1"),
            ...Object.fromEntries(
                ["ca", "sa", "etcd/ca", "server", "etcd/peer"].map((name) => [`pki/${name}.key`, "key"]),
            ),
            [`pulumi-mke/files${KEY}`]: "encryption key",
        };
        const owner = { mode: 0o600, user: "root", group: "root", modified: new Date() };
        entries = Object.entries(contents).map(([name, content]) => ({
            ...owner,
            path: name,
            content: Buffer.from(content),
        }));
    });

    const packed = (all: readonly TarEntry[] = entries): Buffer => Buffer.concat([...packTarGz(all)]);

    async function read<T>(content: Buffer | string, use: (archive: Archive) => T | Promise<T>): Promise<T> {
        writeFileSync(path, content);
        const archive = await readArchive(path, "passphrase");
        try {
            return await use(archive);
        } finally {
            archive.close();
        }
    }

    async function uploadedPaths(archive: Archive, peerAddress: string, externalHost?: string): Promise<string[]> {
        const uploaded = await archiveEntries(await buffer(archive.repack(CONFIG, { peerAddress, externalHost })));
        return uploaded.map((entry) => entry.path);
    }

    it("accepts it gunzipped, compressed with zstd, and ASCII-armored", async () => {
        const encrypted = await buffer(await encryptWithPassphrase(Readable.from([packed()]), "passphrase"));
        const lines = encrypted.toString("base64").match(/.{1,64}/g) ?? [];
        const armored = ["-----BEGIN AGE ENCRYPTED FILE-----", ...lines, "-----END AGE ENCRYPTED FILE-----"];
        for (const content of [gunzipSync(packed()), zstd(gunzipSync(packed())), `${armored.join("\r\n")}\n`])
            assert.equal(await read(content, ({ facts }) => facts.clusterId), "uid");
    });

    for (const prefix of ["./", "unpacked/"]) {
        it(`accepts it packed again below ${prefix} by another user, and returns private files to their readers`, async () => {
            const attributes = entries.map((entry) => ({ ...entry, path: entry.path.replace(/[^/]+$/, "._$&") }));
            const repacked = [...attributes, ...entries].map((entry) => ({
                ...entry,
                path: prefix + entry.path,
                user: "alice",
            }));
            const expected = await read(packed(), (archive) => uploadedPaths(archive, "10.0.0.1"));
            await read(packed(repacked), async (archive) => {
                assert.deepEqual(await uploadedPaths(archive, "10.0.0.1"), expected);
                const { user, content } = archive.files.find((file) => file.path === KEY) ?? assert.fail("no key file");
                assert.deepEqual([user, toBuffer(content).toString()], ["kube-apiserver", "encryption key"]);
            });
            assert.deepEqual(expected.slice(2, 6), ["pki", "pki/ca.crt", "pki/etcd", "pki/etcd/ca.crt"]);
        });
    }

    it("accepts what pzstd and `zstd --long=30` write", async () => {
        const plain = gunzipSync(packed());
        const skippableFrame = Buffer.from("502a4d180400000000000000", "hex");
        const params = { [constants.ZSTD_c_windowLog]: 30 };
        const long = await buffer(Readable.from([plain]).pipe(createZstdCompress({ params })));
        for (const content of [Buffer.concat([skippableFrame, zstd(plain)]), long])
            assert.equal(await read(content, ({ facts }) => facts.clusterId), "uid");
    });

    it("names a compression that it cannot read", async () => {
        await assert.rejects(
            read(Buffer.from("fd377a585a0000", "hex"), () => undefined),
            /its format is xz/,
        );
    });

    describe("with damage that only the checksum after tar's end marker reveals", () => {
        /** Random padding keeps the checksum out of the chunks that are read ahead of the end marker. */
        const padded = (): Buffer => Buffer.concat([gunzipSync(packed()), randomBytes(4 << 20)]);
        const encrypt = async (content: Buffer) =>
            buffer(await encryptWithPassphrase(Readable.from([content]), "passphrase"));
        const refuses = (content: Buffer) =>
            assert.rejects(
                read(content, () => undefined),
                /cannot be restored: it is damaged/,
            );

        it("refuses a changed byte in a key", async () => {
            const stored = gzipSync(padded(), { level: 0 });
            assert.equal(await read(stored, ({ facts }) => facts.clusterId), "uid");
            stored.write("E", stored.indexOf("encryption key"));
            await refuses(stored);
        });

        for (const [format, wrap] of Object.entries({ gzip: gzipSync, zstd, age: encrypt })) {
            it(`refuses ${format} data whose end is changed or missing`, async () => {
                const content = await wrap(padded());
                await refuses(content.subarray(0, -2));
                await refuses(Buffer.concat([content.subarray(0, -4), Buffer.from("oops")]));
            });
        }
    });

    it("refuses a plain archive that ends inside a file", async () => {
        const plain = gunzipSync(packed());
        await assert.rejects(
            read(plain.subarray(0, plain.indexOf("encryption key") + 3), () => undefined),
            /it is damaged/,
        );
    });

    it("refuses a file that the temporary directory cannot hold, before it writes any of it", async () => {
        const block = Buffer.alloc(1024);
        new Header({ path: "etcd-snapshot.db", size: 2 ** 52, type: "File", mode: 0o600, mtime: new Date() }).encode(
            block,
        );
        await assert.rejects(
            read(block, () => undefined),
            /cannot unpack the backup in .* it needs \d+ MiB more/,
        );
    });

    it("leaves out the certificates of the cluster's own CA that are not valid for the new addresses", async () => {
        await read(packed(), async (archive) => {
            const all = await uploadedPaths(archive, "10.0.0.1");
            const omitted = async (peer: string, external?: string): Promise<string[]> => {
                const paths = await uploadedPaths(archive, peer, external);
                return all.filter((one) => !paths.includes(one)).sort();
            };
            const server = ["pki/server.crt", "pki/server.key"];
            assert.deepEqual(await omitted("10.0.0.2"), ["pki/etcd/peer.crt", "pki/etcd/peer.key", ...server]);
            assert.deepEqual(await omitted("10.0.0.1", "api.example.com"), server);
        });
    });
});

describe("the temporary file of an unpacked backup", () => {
    it("returns any range, and has neither a name nor plaintext on the disk", () => {
        const scratch = new ScratchFile();
        try {
            const [first, second] = [randomBytes(37), randomBytes(5000)];
            scratch.allocate(first.length).append(first);
            const { content, append } = scratch.allocate(second.length);
            for (const chunk of [second.subarray(0, 99), second.subarray(99)]) append(chunk);
            assert.deepEqual(content.subarray(4093, 9000), second.subarray(4093));
            if (process.platform !== "linux") return;
            const isScratch = (link: string): boolean =>
                existsSync(link) && /pulumi-mke-\w{16} \(deleted\)$/.test(readlinkSync(link));
            const links = readdirSync("/proc/self/fd").map((fd) => `/proc/self/fd/${fd}`);
            const onDisk = readFileSync(links.filter(isScratch).at(-1) ?? assert.fail("no unlinked file is open"));
            assert.deepEqual([onDisk.length, onDisk.includes(first)], [5037, false]);
        } finally {
            scratch.close();
        }
    });
});
