import assert from "node:assert/strict";
import { text } from "node:stream/consumers";
import { gunzipSync } from "node:zlib";
import { after, before, describe, it } from "mocha";
import { ApiError, RefusedError } from "../../../provider/basics/errors";
import { Deadline } from "../../../provider/basics/deadline";
import { HeadStart } from "../../../provider/basics/head-start";
import type { HostFacts } from "../../../provider/model/host";
import type { RegistryInputs } from "../../../provider/model/inputs";
import { installJoinBinary, transferBinary } from "../../../provider/stages/files/stage-binary";
import { verifySource } from "../../../provider/stages/checks/verify-source";
import { BINARY, blankHost, cluster } from "../../decide/build";
import { callsStartingWith } from "../../world/support/fake-calls";
import { HELPER_VERSION } from "../../world/support/fake-host";
import { fakeMke, mkeConfig, type MkeObjects } from "../../world/support/fake-mke";
import {
    type OperationFixture,
    buildOperation,
    type OperationFixtureOptions,
} from "../../world/support/fake-operation";
import { stageOutcome } from "../../world/support/stage-outcome";
import { artifact, imageIndex, tarball } from "../../world/support/registry-content";
import { fakeRegistry, CREDENTIALS, REPOSITORY, type TestRegistry } from "../../world/support/registry-server";

const PATH = BINARY.path;
const TAR_GZIP = "application/vnd.oci.image.layer.v1.tar+gzip";
const PROGRAM = Buffer.from("the k0s program");

describe("k0s from a registry", () => {
    let server: TestRegistry;
    before(async () => {
        server = await fakeRegistry("token");
        await server.push("v1", imageIndex({ amd64: artifact({ content: PROGRAM, title: "k0s" }) }));
        const archive = {
            content: tarball({ k0s: PROGRAM }),
            mediaType: TAR_GZIP,
        };
        await server.push("archive", artifact(archive));
    });
    after(() => server.close());

    /** What arrived on the host, beside the scene. */
    function world(
        registry: RegistryInputs,
        tag = "v1",
        options: OperationFixtureOptions = {},
        objects: MkeObjects = {},
    ): OperationFixture & { readonly arrived: string[] } {
        const arrived: string[] = [];
        const ociArtifact = `${server.name}/${REPOSITORY}:${tag}`;
        const made: OperationFixture = buildOperation({
            ...options,
            inputs: { k0s: { installPath: PATH, ociArtifact }, registry },
            target: {
                putExecutable: async (path, content) => {
                    arrived.push(await text(content));
                    made.files.set(path, HELPER_VERSION);
                },
                ...options.target,
            },
        });
        Object.assign(made.operation.cluster.kube, { mke: fakeMke(made.calls, objects) });
        return { ...made, arrived };
    }
    const given = (): RegistryInputs => ({ ...CREDENTIALS, caCertificate: server.ca });
    /** An MkeConfig that knows the registry, with its login in a Secret. */
    const mkeObjects = (
        url = `${server.name}/mke`,
        caData = Buffer.from(server.ca).toString("base64"),
    ): MkeObjects => ({
        config: mkeConfig({ imageRegistry: { url, caData, credentialsSecretName: "pull" } }),
        dockerConfigs: {
            pull: JSON.stringify({
                auths: {
                    "https://elsewhere.example.com": { username: "no", password: "no" },
                    [`https://${server.name}/v1/`]: {
                        auth: Buffer.from(`${CREDENTIALS.username}:${CREDENTIALS.password}`).toString("base64"),
                    },
                },
            }),
        },
    });
    const onMke: OperationFixtureOptions = { cluster: cluster({ mke: true }) };

    it("reports a download that fails while the upload waits for another controller's", async () => {
        await server.push("empty", artifact({ content: tarball({ other: PROGRAM }), mediaType: TAR_GZIP }));
        const uploads = new HeadStart(200);
        void uploads.run(() => new Promise(() => undefined));
        const { operation } = world(given(), "empty");
        const transfer = transferBinary({ ...operation, uploads }, PATH, Deadline.after(120_000), () => assert.fail());
        await assert.rejects(transfer, /its layer contains no file named k0s/);
    });

    it("is streamed through this process, as a file with its size and checksum", async () => {
        const made = world(given());
        assert.equal(await stageOutcome(made, installJoinBinary), `${HELPER_VERSION} from ${server.name}`);
        assert.deepEqual(made.arrived, [PROGRAM.toString()]);
        assert.match(
            callsStartingWith(made.calls, "c3 put").join(),
            new RegExp(`${PATH} ${PROGRAM.length} [0-9a-f]{64}$`),
        );
        assert.equal(made.operation.progress.installedBinary, true);
    });

    it("is streamed out of an archive", async () => {
        const made = world(given(), "archive");
        await installJoinBinary(made.operation);
        assert.deepEqual(made.arrived, [PROGRAM.toString()]);
    });

    it("is recognised by its content, whatever the media type", async () => {
        const binary = Buffer.from(`\x7fELF${"k0s".repeat(50_000)}`);
        const archive = tarball({ k0s: binary });
        for (const mediaType of ["application/vnd.oci.image.layer.v1.tar", "application/octet-stream"]) {
            for (const content of [binary, archive, gunzipSync(archive)]) {
                await server.push("oras", artifact({ content, mediaType, title: "k0s" }));
                const made = world(given(), "oras");
                await installJoinBinary(made.operation);
                assert.ok(made.arrived[0] === binary.toString(), `${content.length} bytes as ${mediaType}`);
            }
        }
    });

    it("is fetched with MkeConfig's credentials and CA if MkeConfig names the registry", async () => {
        for (const objects of [mkeObjects(), mkeObjects(undefined, server.ca)]) {
            const made = world({}, "v1", onMke, objects);
            assert.match((await stageOutcome(made, verifySource)) as string, /^sha256:/);
            await installJoinBinary(made.operation);
            assert.deepEqual(made.arrived, [PROGRAM.toString()]);
        }
    });

    it("is not read with the login of another registry", async () => {
        const made = world({ caCertificate: server.ca }, "v1", onMke, mkeObjects("registry.example.com/mke"));
        await assert.rejects(verifySource(made.operation), /it requires credentials, and none are configured/);
        assert.deepEqual(callsStartingWith(made.calls, "mke dockerConfig"), []);
    });

    it("keeps the login and the token off the host, the log and errors", async () => {
        const made = world(given());
        await verifySource(made.operation);
        await installJoinBinary(made.operation);
        const wrong = world({ ...given(), password: "wrong-pass" });
        const error = await verifySource(wrong.operation).catch((failure: unknown) => failure);
        assert.ok(error instanceof ApiError);
        const basic = Buffer.from(`${CREDENTIALS.username}:${CREDENTIALS.password}`).toString("base64");
        const said = [...made.calls, ...made.lines, ...made.arrived, ...wrong.calls, error.message, error.stack].join(
            "\n",
        );
        for (const secret of [CREDENTIALS.password, "the-token", "wrong-pass", basic])
            assert.ok(!said.includes(secret), secret);
    });

    it("is verified to exist for the host's architecture before any change", async () => {
        await assert.rejects(verifySource(world(given(), "v2").operation), /404 manifest unknown/);
        const arm = world(given(), "v1", { hostFacts: blankHost("c3", { arch: "arm64" }) });
        await assert.rejects(
            verifySource(arm.operation),
            (error: Error) => error instanceof RefusedError && /no manifest for linux\/arm64/.test(error.message),
        );
    });

    it("is not fetched if the host has the wanted version", async () => {
        const isAsked = async (made: OperationFixture): Promise<boolean> => {
            await verifySource(made.operation).catch(() => undefined);
            return made.lines.length > 0;
        };
        const onHost = (binary: HostFacts["binary"]): OperationFixture =>
            world({}, "v1", { hostFacts: blankHost("c3", { binary }) });
        assert.equal(await isAsked(world({})), true);
        assert.equal(await isAsked(onHost(BINARY)), false);
        assert.equal(await isAsked(onHost({ ...BINARY, version: "v1.30.0+k0s.0" })), true);
        assert.equal(await isAsked(buildOperation()), false);
    });
});

describe("an address that the host will download from", () => {
    const download = (answer: "open" | "blocked", downloadUrl: string): OperationFixture =>
        buildOperation({
            inputs: { k0s: { installPath: PATH, downloadUrl } },
            target: { probePort: async () => answer },
        });

    it("is tested from the host, and reported if unreachable", async () => {
        const open = download("open", "https://example.com/k0s");
        assert.equal(await stageOutcome(open, verifySource), "example.com:443 is open");
        assert.deepEqual(callsStartingWith(open.calls, "c3 probePort"), ["c3 probePort example.com:443"]);
        const byAddress = download("open", "http://[fd00::5]:8080/k0s");
        assert.equal(await stageOutcome(byAddress, verifySource), "[fd00::5]:8080 is open");
        assert.deepEqual(callsStartingWith(byAddress.calls, "c3 probePort"), ["c3 probePort fd00::5:8080"]);
        const blocked = download("blocked", "http://example.com:8080/k0s");
        assert.match(
            (await stageOutcome(blocked, verifySource)) as string,
            /example\.com:8080 is blocked; trying the download anyway/,
        );
    });
});
