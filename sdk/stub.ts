/**
 * The dynamic providers that Pulumi serialises into the state of every resource, and later runs without the program.
 * They only forward to `pulumi-mke/provider`, so that upgrading the package changes no state. Never rename that module
 * or capture a variable here. `test/sdk/stub.test.ts` pins the serialised text.
 */
import type * as pulumi from "@pulumi/pulumi";

export const controllerStub: pulumi.dynamic.ResourceProvider = {
    check: (olds, news) => require("pulumi-mke/provider").controller.check(olds, news),
    diff: (id, olds, news) => require("pulumi-mke/provider").controller.diff(id, olds, news),
    create: (inputs) => require("pulumi-mke/provider").controller.create(inputs),
    read: (id, outs) => require("pulumi-mke/provider").controller.read(id, outs),
    update: (id, olds, news) => require("pulumi-mke/provider").controller.update(id, olds, news),
    delete: (id, outs) => require("pulumi-mke/provider").controller.delete(id, outs),
};

export const workerStub: pulumi.dynamic.ResourceProvider = {
    check: (olds, news) => require("pulumi-mke/provider").worker.check(olds, news),
    diff: (id, olds, news) => require("pulumi-mke/provider").worker.diff(id, olds, news),
    create: (inputs) => require("pulumi-mke/provider").worker.create(inputs),
    read: (id, outs) => require("pulumi-mke/provider").worker.read(id, outs),
    update: (id, olds, news) => require("pulumi-mke/provider").worker.update(id, olds, news),
    delete: (id, outs) => require("pulumi-mke/provider").worker.delete(id, outs),
};

export const bootstrapStub: pulumi.dynamic.ResourceProvider = {
    check: (olds, news) => require("pulumi-mke/provider").bootstrap.check(olds, news),
    diff: (id, olds, news) => require("pulumi-mke/provider").bootstrap.diff(id, olds, news),
    create: (inputs) => require("pulumi-mke/provider").bootstrap.create(inputs),
    read: (id, outs) => require("pulumi-mke/provider").bootstrap.read(id, outs),
    update: (id, olds, news) => require("pulumi-mke/provider").bootstrap.update(id, olds, news),
    delete: (id, outs) => require("pulumi-mke/provider").bootstrap.delete(id, outs),
};

export const joinTokenStub: pulumi.dynamic.ResourceProvider = {
    check: (olds, news) => require("pulumi-mke/provider").joinToken.check(olds, news),
    diff: (id, olds, news) => require("pulumi-mke/provider").joinToken.diff(id, olds, news),
    create: (inputs) => require("pulumi-mke/provider").joinToken.create(inputs),
    read: (id, outs) => require("pulumi-mke/provider").joinToken.read(id, outs),
    update: (id, olds, news) => require("pulumi-mke/provider").joinToken.update(id, olds, news),
    delete: (id, outs) => require("pulumi-mke/provider").joinToken.delete(id, outs),
};

export const manifestStub: pulumi.dynamic.ResourceProvider = {
    check: (_olds, news) => require("pulumi-mke/provider").manifest.check(news),
    create: () => Promise.resolve({ id: "manifest", outs: {} }),
};
