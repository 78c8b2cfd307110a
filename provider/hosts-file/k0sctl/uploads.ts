import { posix } from "node:path";
import { omitUndefined } from "../../basics/omit-undefined";
import type { RawObject } from "../../model/raw-object";
import type { LocalFiles } from "../host-list";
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
export function readUploads(list: Field, localFiles: LocalFiles): RawObject | undefined {
    const files = new Map<string, RawObject>();
    for (const entry of list.items()) {
        for (const [path, file] of readFileEntry(entry, localFiles)) {
            if (files.has(path)) entry.warn(`files: ${path} overwrites an earlier entry`);
            files.set(path, file);
        }
    }
    return files.size === 0 ? undefined : Object.fromEntries(files);
}

/** Returns `[destination path, file]` for each file of one entry. `resolveNow` substitutes environment variables. */
function readFileEntry(entry: Field, localFiles: LocalFiles): [string, RawObject][] {
    const dstDir = entry.child("dstDir").resolveNow();
    const dst = entry.child("dst").resolveNow();
    const owner = entry.child("user").text();
    const group = entry.child("group").text();
    const perm = readFileMode(entry.child("perm"));
    const sha256 = entry.child("sha256").resolveNow().toLowerCase() || undefined;
    const dirPerm = entry.child("dirPerm");
    const uploads = readUploadSources(entry, localFiles);
    entry.rejectUnreadChildren();
    if (dirPerm.isSet) dirPerm.warn("dirPerm is ignored; set directory permissions in hooks.beforeAdd");
    if (dst === "" && dstDir === "") entry.error("files: dst or dstDir is required");
    if (dst !== "" && uploads.length > 1) entry.error("files: src matches several files; use dstDir instead of dst");
    if (sha256 !== undefined && uploads.length > 1) entry.error("files: src matches several files, but has one sha256");
    if (dst !== "" && dstDir !== "")
        entry.warn("files: dstDir is ignored if dst is set, as in k0sctl; put the full path in dst");
    return uploads.flatMap(({ name, mode, ...contentSource }): [string, RawObject][] => {
        if (dst === "" && name === "") entry.error("files: data requires dst or name");
        const path = dst === "" ? posix.join(dstDir, entry.resolveNow(name)) : posix.normalize(dst);
        if (!path.startsWith("/")) {
            entry.warn(`files: ${path} is skipped because the destination is not an absolute path`);
            return [];
        }
        if ((perm ?? mode) === undefined)
            entry.warn(`files: ${path} gets mode ${DEFAULT_MODE} because perm is not set`);
        return [[path, omitUndefined({ ...contentSource, sha256, mode: perm ?? mode ?? DEFAULT_MODE, owner, group })]];
    });
}

function readUploadSources(entry: Field, localFiles: LocalFiles): Upload[] {
    const src = entry.child("src").text();
    const content = entry.child("data").text();
    const name = entry.child("name").text() ?? "";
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
    if (src !== undefined) return expandLocalSource(entry.child("src"), src, localFiles);
    entry.error("files: src or data is required");
    return [];
}

/** Expands a directory or a glob. */
function expandLocalSource(field: Field, src: string, { findFiles }: LocalFiles): Upload[] {
    const segments = src.split("/");
    const globIndex = segments.findIndex((segment) => GLOB.test(segment));
    const isGlob = globIndex >= 0;
    // For example, `images/*.tar` has the base `images/` and the pattern `*.tar`.
    const base = isGlob ? [...segments.slice(0, globIndex), ""].join("/") : src;
    const pattern = isGlob ? field.resolveNow(segments.slice(globIndex).join("/")) : "**/*";
    const matches = findFiles?.(field.expandVariables(base), pattern);
    if (matches === undefined && !isGlob && !src.endsWith("/")) {
        field.warn(`files: ${src} was not found and is assumed to be a single file`);
        return [{ name: posix.basename(src), source: src }];
    }
    if (matches === undefined || matches.length === 0) field.error(`files: no files found for ${src}`);
    return (matches ?? []).map(({ path, mode }) => ({
        name: path || posix.basename(src),
        source: path === "" ? src : posix.join(base, path),
        mode: formatOctal(mode),
    }));
}

/** A string holds octal digits. A number is the mode itself, so `0644`, `0o644` and `420` are the same. */
function readFileMode(perm: Field): string | undefined {
    const number = perm.isUnquotedNumber ? perm.integer() : undefined;
    if (typeof number !== "number") return perm.isSet ? perm.resolveNow().padStart(4, "0") : undefined;
    const mode = formatOctal(number);
    // A mode with special bits, or that the owner cannot read, is probably a mistake: decimal 644 is mode 01204.
    if (!/^0[4-7]/.test(mode)) perm.error(`perm ${number} is mode ${mode}; write an octal string such as "0644"`);
    return mode;
}

function formatOctal(mode: number): string {
    return `0${mode.toString(8).padStart(3, "0")}`;
}
