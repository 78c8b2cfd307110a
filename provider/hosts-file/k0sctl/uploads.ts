import { posix } from "node:path";
import { defined } from "../../basics/defined";
import type { Bag } from "../../model/bag";
import type { LocalFiles } from "../listed";
import type { Field } from "./field";

const DEFAULT_MODE = "0644";
const GLOB = /[*?[\]{}]/;

/** A file to upload; `name` is its path below `dstDir`. */
interface Upload {
    readonly name: string;
    readonly source?: string;
    readonly content?: string;
    readonly mode?: string;
}

/** Translates k0sctl's `files` (its uploadfile.go and phase/uploadfiles.go) to the input `files`. */
export function readUploads(list: Field, local: LocalFiles): Bag | undefined {
    const files = new Map<string, Bag>();
    for (const entry of list.items()) {
        for (const [path, file] of filesOf(entry, local)) {
            if (files.has(path)) entry.warn(`files: ${path} overwrites an earlier entry`);
            files.set(path, file);
        }
    }
    return files.size === 0 ? undefined : Object.fromEntries(files);
}

function filesOf(entry: Field, local: LocalFiles): [string, Bag][] {
    const [dstDir, dst] = [entry.child("dstDir").constant(), entry.child("dst").constant()];
    const [owner, group] = [entry.child("user").text(), entry.child("group").text()];
    const perm = modeOf(entry.child("perm"));
    const dirPerm = entry.child("dirPerm");
    const uploads = uploadsOf(entry, local);
    entry.rejectRemaining();
    if (dirPerm.isSet) dirPerm.warn("dirPerm is ignored; set directory permissions in hooks.beforeAdd");
    if (dst === "" && dstDir === "") entry.error("files: dst or dstDir is required");
    if (dst !== "" && uploads.length > 1) entry.error("files: src matches several files; use dstDir instead of dst");
    if (dst !== "" && dstDir !== "")
        entry.warn("files: dstDir is ignored if dst is set, as in k0sctl; put the full path in dst");
    return uploads.flatMap(({ name, mode, ...origin }): [string, Bag][] => {
        if (dst === "" && name === "") entry.error("files: data requires dst or name");
        const path = dst === "" ? posix.join(dstDir, entry.constant(name)) : posix.normalize(dst);
        if (!path.startsWith("/")) {
            entry.warn(`files: ${path} is skipped because the destination is not an absolute path`);
            return [];
        }
        if ((perm ?? mode) === undefined)
            entry.warn(`files: ${path} gets mode ${DEFAULT_MODE} because perm is not set`);
        return [[path, defined({ ...origin, mode: perm ?? mode ?? DEFAULT_MODE, owner, group })]];
    });
}

function uploadsOf(entry: Field, local: LocalFiles): Upload[] {
    const [src, content, name = ""] = ["src", "data", "name"].map((field) => entry.child(field).text());
    if (src?.includes("://") === true) {
        // The credentials and the query of a URL may be secret.
        const url = src.replace(/\/\/.*@/s, "//").replace(/[?#].*/s, "");
        entry.warn(`files: ${url} is skipped because URLs are not supported; download it in hooks.beforeAdd`);
        return [];
    }
    if (content !== undefined && content.trim() !== "") {
        if (src !== undefined) entry.warn("files: src is ignored if data is set, as in k0sctl");
        return [{ name, content }];
    }
    if (src !== undefined) return localUploads(entry.child("src"), src, local);
    entry.error("files: src or data is required");
    return [];
}

/** Expands a directory or a glob. */
function localUploads(field: Field, src: string, { findFiles }: LocalFiles): Upload[] {
    const segments = src.split("/");
    const globAt = segments.findIndex((segment) => GLOB.test(segment));
    const base = globAt < 0 ? src : [...segments.slice(0, globAt), ""].join("/");
    const pattern = globAt < 0 ? "**/*" : field.constant(segments.slice(globAt).join("/"));
    const found = findFiles?.(field.current(base), pattern);
    if (found === undefined && globAt < 0 && !src.endsWith("/")) {
        field.warn(`files: ${src} was not found and is assumed to be a single file`);
        return [{ name: posix.basename(src), source: src }];
    }
    if (found === undefined || found.length === 0) field.error(`files: no files found for ${src}`);
    return (found ?? []).map(({ path, mode }) => ({
        name: path || posix.basename(src),
        source: path === "" ? src : posix.join(base, path),
        mode: octal(mode),
    }));
}

/** A string holds octal digits. A number is the mode itself, so `0644`, `0o644` and `420` are the same. */
function modeOf(perm: Field): string | undefined {
    const number = perm.isUnquotedNumber ? perm.integer() : undefined;
    if (typeof number !== "number") return perm.isSet ? perm.constant().padStart(4, "0") : undefined;
    const mode = octal(number);
    if (!/^0[4-7]/.test(mode)) perm.error(`perm ${number} is mode ${mode}; write an octal string such as "0644"`);
    return mode;
}

function octal(mode: number): string {
    return `0${mode.toString(8).padStart(3, "0")}`;
}
