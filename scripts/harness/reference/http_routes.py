"""The routes of the HTTP API and their JSON objects, from its OpenAPI description."""

from collections.abc import Iterator
from typing import Any

import yaml

from harness.paths import SOURCE
from harness.reference.markdown import Blocks, link, prose, table

Object = dict[str, Any]
CONSTRAINTS = {"minimum": "at least", "maximum": "at most", "maxItems": "length at most",
               "default": "default"}


def referenced_name(item: Object) -> str:
    return item.get("$ref", "").rpartition("/")[2]


def parts_of(schema: Object) -> list[Object]:
    return schema.get("allOf") or schema.get("oneOf") or schema.get("anyOf") or []


def type_of(schema: Object) -> str:
    if name := referenced_name(schema):
        text = link(name)
    elif parts := parts_of(schema):
        text = (" and " if "allOf" in schema else " or ").join(map(type_of, parts))
    elif "enum" in schema:
        text = ", ".join(f"`{value}`" for value in schema["enum"])
    elif "items" in schema:
        text = "array of " + type_of(schema["items"])
    elif isinstance(schema.get("additionalProperties"), dict):
        text = "map of " + type_of(schema["additionalProperties"])
    else:
        text = "bytes" if schema.get("format") == "binary" else schema.get("type", "object")
    if schema.get("nullable"):
        text += " or null"
    return "; ".join([text, *(f"{words} {schema[key]}" for key, words in CONSTRAINTS.items()
                              if key in schema)])


def fields(schema: Object, path: str = "") -> Iterator[tuple[str, str, str]]:
    """Nested fields are named by their paths, such as peers[].name."""
    for part in parts_of(schema):
        yield from fields(part, path)
    for key, step in ("items", "[]"), ("additionalProperties", ".*"):
        if isinstance(schema.get(key), dict):
            yield from fields(schema[key], path + step)
    for name, field in schema.get("properties", {}).items():
        inner = f"{path}.{name}".lstrip(".")
        required = "; required" if name in schema.get("required", []) else ""
        yield f"`{inner}`", type_of(field) + required, field.get("description", "")
        yield from fields(field, inner)


def body(label: str, message: Object) -> Blocks:
    schemas = {kind: each.get("schema", {}) for kind, each in message.get("content", {}).items()}
    formats = " or ".join(f"`{kind}`: {type_of(schema)}" for kind, schema in schemas.items())
    yield " ".join(filter(None, [f"**{label}**", formats and f"({formats})",
                                 *prose(message.get("description", ""))]))
    for schema in schemas.values():
        yield table(["Field", "Type", "Meaning"], fields(schema))


def route(operation: Object, components: Object) -> Blocks:
    yield from prose(f"{operation['summary']}. {operation.get('description', '')}")
    parameters = (components["parameters"].get(referenced_name(each), each)
                  for each in operation.get("parameters", []))
    yield table(["Parameter", "In", "Type", "Meaning"], (
        (f"`{each['name']}`", each["in"],
         type_of(each["schema"]) + ("; required" if each.get("required") else ""),
         each.get("description", "")) for each in parameters))
    if {"query": []} in operation.get("security", []):
        name = components["securitySchemes"]["query"]["name"]
        yield f"The bearer token may also be given as the query parameter `{name}`."
    if "requestBody" in operation:
        yield from body("Request body", operation["requestBody"])
    for status, response in operation["responses"].items():
        if not referenced_name(response):
            yield from body(f"Status {status}", response)


def page() -> Blocks:
    api = yaml.safe_load((SOURCE / "src/clients/web/assets/openapi.yaml").read_bytes())
    routes = {f"{method.upper()} {path}": operation for path, methods in api["paths"].items()
              for method, operation in methods.items()}
    yield "The daemon serves that file at `/openapi.yaml`. [HTTP API](../http-api.md) is the guide."
    yield from prose(api["info"]["description"])
    yield table(["Route", "Purpose", "`x-right`"], (
        (link(name), each["summary"], each.get("x-right", "")) for name, each in routes.items()))
    yield "## Routes"
    for name, operation in routes.items():
        yield f"### {name}"
        yield from route(operation, api["components"])
    yield "## Errors"
    yield from body("Any other status", api["components"]["responses"]["Error"])
    yield "## Objects"
    for name, schema in api["components"]["schemas"].items():
        yield f"### {name}"
        yield from prose(schema.get("description", ""))
        for base in filter(referenced_name, schema.get("allOf", [])):
            yield f"It also has the fields of {type_of(base)}."
        yield table(["Field", "Type", "Meaning"], fields(schema))
