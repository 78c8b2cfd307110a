import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { configForJoiner, configForNewCluster } from "../../../provider/adapters/k0s/config";
import { etcdQuotaOf } from "../../../provider/model/settings/etcd-quota";
import { extraSansFor, readSans } from "../../../provider/adapters/k0s/host-sans";
import { readNodeLocalBalancer, usesStockEnvoy } from "../../../provider/adapters/k0s/network";
import { parseK0sYaml } from "../../../provider/adapters/k0s/yaml";
import type { RawObject } from "../../../provider/model/raw-object";
import { selectNodeLocalBalancer } from "../../../provider/decide/host/architecture";
import { editConfig } from "./edit-config";

const address = "10.0.0.1";
const withSans = (...sans: string[]): RawObject => ({ spec: { api: { sans } } });
const sansOf = (text: string): string[] => readSans(parseK0sYaml(text));

describe("a controller's own certificate names", () => {
    const first = configForJoiner(withSans("api.test"), { address, sans: ["c1.test"] }, undefined);
    const joiner = { helperConfig: parseK0sYaml(first), address };

    it("are those that k0s accepts and would not add itself", () => {
        const names = ["C1.test.", "203.0.113.7", address, "localhost", "a b"];
        assert.deepEqual(
            names.flatMap((name) => extraSansFor(name, [address])),
            ["c1.test", "203.0.113.7"],
        );
    });

    it("are not inherited by a joining controller, unlike the cluster's", () => {
        const second = configForJoiner(joiner.helperConfig, { address, sans: ["c2.test"] }, undefined);
        assert.deepEqual(sansOf(second), ["api.test", "c2.test"]);
        assert.doesNotMatch(configForJoiner(joiner.helperConfig, { address }, undefined), /c1\.test|metadata/);
    });

    it("do not include a name that the cluster lists anyway", () => {
        const listed = configForJoiner(withSans("c1.test"), { address, sans: ["c1.test"] }, undefined);
        assert.deepEqual(sansOf(configForJoiner(parseK0sYaml(listed), { address }, undefined)), ["c1.test"]);
    });

    it("are no change, and survive changes of the program's list", () => {
        const [same, other] = [withSans("api.test"), withSans("new.test")];
        assert.equal(editConfig(first, joiner, [same], same), first);
        const changed = editConfig(first, joiner, [same], other);
        assert.deepEqual(sansOf(changed), ["new.test", "c1.test"]);
        assert.deepEqual(sansOf(editConfig(changed, joiner, [other], undefined)), ["api.test", "c1.test"]);
    });
});

describe("the default node-local load balancer", () => {
    const helperConfig = configForNewCluster(undefined, "EnvoyProxy");
    const own = configForJoiner(helperConfig, { address }, undefined);
    const external = { spec: { api: { externalAddress: "api.test" } } };
    const isEnabled = (text: string): unknown => readNodeLocalBalancer(parseK0sYaml(text))["enabled"];

    it("is disabled by an external address, on running and on joining controllers, and returns with a rollback", () => {
        const changed = editConfig(own, { helperConfig, address }, [undefined], external);
        assert.deepEqual([changed, configForJoiner(helperConfig, { address }, external)].map(isEnabled), [
            false,
            false,
        ]);
        assert.equal(editConfig(changed, { helperConfig, address }, [external], external), changed);
        const reverted = editConfig(changed, { helperConfig, address }, [external], undefined);
        assert.deepEqual([isEnabled(reverted), sansOf(reverted)], [true, ["api.test"]]);
    });

    it("is not mentioned to a cluster that always had an external address", () => {
        const text = configForJoiner(configForNewCluster(external, "EnvoyProxy"), { address }, external);
        assert.doesNotMatch(text, /nodeLocal/);
        assert.equal(editConfig(text, { helperConfig: parseK0sYaml(text), address }, [external], external), text);
    });

    it("avoids Envoy on ARMv7: Traefik from k0s 1.36, and none before", () => {
        const on = (arch: string, version: string): RawObject =>
            configForNewCluster(undefined, selectNodeLocalBalancer(["amd64", arch], version));
        assert.ok(usesStockEnvoy(on("arm64", "v1.36.3+k0s.2")));
        assert.ok(!usesStockEnvoy(on("arm", "v1.36.3+k0s.2")));
        assert.deepEqual(on("arm", "v1.35.2+k0s.0"), {});
    });
});

describe("etcd's quota", () => {
    it("follows extraArgs and rawArgs, with etcd's meaning of zero and of negative values", () => {
        const settings = [
            {},
            { extraArgs: { "quota-backend-bytes": "8000" } },
            { extraArgs: { "quota-backend-bytes": "8000" }, rawArgs: ["--quota-backend-bytes", "9000"] },
            { extraArgs: { "quota-backend-bytes": "0" } },
            { rawArgs: ["--quota-backend-bytes=-1"] },
        ];
        assert.deepEqual(
            settings.map((etcd) => etcdQuotaOf({ spec: { storage: { etcd } } })),
            [2 ** 31, 8000, 9000, 2 ** 31, Infinity],
        );
    });
});
