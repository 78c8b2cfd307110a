import assert from "node:assert/strict";
import * as pulumi from "@pulumi/pulumi";
import { it } from "mocha";
import { MkeControlPlane, type MkeControlPlaneArgs, MkeJoinToken } from "pulumi-mke";
import { decodeToken } from "../../world/sim/k0s/token";
import { describeEngine } from "../e2e/scene";

const BALANCER = "192.0.2.200";

describeEngine("a join token under the real engine", (start) => {
    it("is previewed, replaced before it is revoked, and never exposed @long", async () => {
        const { sim, engine } = await start([], { config: { spec: { api: { externalAddress: BALANCER } } } });
        sim.addLoadBalancer(BALANCER, ["c1"]);
        const tokens: string[] = [];
        const validity = (): boolean[] =>
            tokens.map((token) => sim.cluster.acceptsToken(decodeToken(token) ?? assert.fail("not a token")));
        let seenByDependents: boolean[] = [];
        const program =
            (plane: () => Partial<MkeControlPlaneArgs> = () => ({})) =>
            () => {
                const { cluster } = new MkeControlPlane("cp", {
                    connection: sim.connectionArgs("c1"),
                    hosts: { a: sim.getHost("c1").address },
                    ...plane(),
                });
                const { token, userDataBase64 } = new MkeJoinToken("token", {
                    cluster,
                    environment: { PASSWORD: "hunter2" },
                    k0s: { mirror: "https://user:hunter2@mirror.test" },
                });
                token.apply((text) => {
                    if (!tokens.includes(text)) tokens.push(text);
                    seenByDependents = validity();
                });
                return Promise.resolve({ userDataBase64 });
            };
        await engine.up(program());

        const unknownHost = program(() => ({ hosts: { a: pulumi.output(pulumi.unknown as unknown as string) } }));
        const { replace, update } = await engine.preview(unknownHost);
        assert.deepEqual({ replace, update }, { replace: 1, update: 1 });
        const upgrade = program(() => ({ upgrade: "in-place", k0s: { version: "v1.36.4+k0s.0" } }));
        assert.equal((await engine.preview(upgrade))["update"], 2);

        await engine.up(program(), { replace: [await engine.urnOf("token")] });
        assert.deepEqual(
            [seenByDependents, validity()],
            [
                [true, true],
                [false, true],
            ],
        );
        sim.cluster.invalidateToken(decodeToken(tokens[1])?.id ?? "");
        assert.equal((await engine.refresh())["update"], 1);
        await engine.up(program());
        assert.deepEqual(validity(), [false, false, true]);

        const { userDataBase64 } = await engine.outputs();
        assert.ok(Buffer.from(String(userDataBase64?.value), "base64").includes(tokens[2] ?? "none"));
        const visible = (await engine.stateFiles()) + engine.output.join("");
        const secrets = [...tokens, "hunter2", String(userDataBase64?.value), sim.privateKey.split("\n")[2] ?? ""];
        assert.deepEqual(
            secrets.filter((secret) => visible.includes(secret)),
            [],
        );
        await engine.destroy({ target: [await engine.urnOf("token")] });
        assert.deepEqual(validity(), [false, false, false]);
    });
});
