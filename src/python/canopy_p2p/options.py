"""The keyword options of each method, for type checkers. The library checks their values."""

import os
from collections.abc import Sequence
from datetime import datetime, timedelta
from typing import Optional, TypedDict, Union

PathLike = Union[str, os.PathLike[str]]

Flag = Optional[bool]
Text = Optional[str]
Texts = Union[str, Sequence[str], None]
Number = Union[int, str, None]  # also a size such as "64MiB", or a key
Duration = Union[timedelta, str, float, None]  # a number counts seconds
Position = Union[int, str, datetime, timedelta, None]
File = Optional[PathLike]
Files = Union[PathLike, Sequence[PathLike], None]


class GroupOptions(TypedDict, total=False):
    token: Text
    token_file: File


class CreateOptions(GroupOptions, total=False):
    mode: Text
    flow: Text
    max_age: Duration
    max_size: Number
    keep_last: Flag
    subjects: Texts
    allow_publish: Texts
    allow_join: Texts
    allow_manage: Texts


class PublishOptions(GroupOptions, total=False):
    header: Texts
    key: Number
    id: Number
    ack: Text
    require_storage: Flag
    remove: Flag
    if_position: Number
    allow_empty: Flag


class SubscribeOptions(GroupOptions, total=False):
    pattern: Flag
    confirm: Flag
    until_end: Flag
    last: Flag
    presence: Flag
    no_anycast: Flag
    at_most_once: Flag
    queue_group: Text
    consumer: Text
    filter: Text
    name: Text
    flow: Text
    prefetch: Number
    requests: Number
    from_: Position
    until: Position


class RequestOptions(GroupOptions, total=False):
    all: Flag
    replies: Number
    header: Texts


class ActivateFilesOptions(GroupOptions, total=False):
    require: Number
    wait_exec: Flag
    discard_changes: Flag


class SendFilesOptions(ActivateFilesOptions, total=False):
    replace: Flag
    copy_links: Flag
    unsafe_links: Flag
    times: Flag
    sparse: Flag
    dry_run: Flag
    exclude: Texts
    bwlimit: Number


class ReceiveFilesOptions(GroupOptions, total=False):
    count: Number
    max_size: Number
    keep: Number
    until_current: Flag
    require_majority: Flag
    allow_replace: Flag
    allow_unsafe_links: Flag
    no_repair: Flag
    no_perms: Flag


class CheckFilesOptions(GroupOptions, total=False):
    verify: Flag


class BridgeOptions(TypedDict, total=False):
    filter: Text
    by_key: Flag
    from_: Position
    to_group: Flag


class RemoveBridgeOptions(TypedDict, total=False):
    filter: Text
    force: Flag
    to_group: Flag


class ClientOptions(TypedDict, total=False):
    control: File
    server: Texts
    server_token: Text
    server_token_file: File
    server_ca: File
    server_silence_timeout: Duration
    data: File
    name: Text


class NodeOptions(ClientOptions, total=False):
    listen: Text
    advertise: Texts
    join: Texts
    found: Flag
    leave_cluster: Text
    cluster: Text
    profile: Text
    zone: Text
    transient: Flag
    tls_ca: File
    tls_certificate: File
    tls_key: File
    tls_crl: File
    secret_file: File
    allow_any_peer: Flag
    flow: Text
    flow_min_bytes: Number
    flow_budget: Number
    flow_period: Duration
    flow_wait_timeout: Duration
    flow_recovery: Duration
    relay: Text
    sole_publisher_routes: Flag
    group_creators: Texts
    group_operators: Texts
    digit_bits: Number
    leaf_set: Number
    pastry_heartbeat: Duration
    pastry_lease: Duration
    pastry_probe_timeout: Duration
    pastry_probe_retries: Number
    pastry_probes_per_second: Number
    scribe_heartbeat: Duration
    scribe_heartbeats_missed: Number
    scribe_child_refresh: Duration
    scribe_child_expiry: Duration
    scribe_request_timeout: Duration
    scribe_root_replicas: Number
    scribe_children: Number
    scribe_path_collapse: Flag
    limit_payload: Number
    limit_mailbox: Number
    limit_groups: Number
    limit_child_entries: Number
    limit_publish_messages: Number
    limit_publish_bytes: Number
    limit_history: Number
    limit_histories: Number
    limit_kept_messages: Number
    limit_last_messages: Number
    limit_departure: Duration


class GatewayOptions(TypedDict, total=False):
    gateway: Text
    credentials: File
    bridge_token_file: Files
    allow_anonymous: Flag
    account: Number
    region: Text
    queue: Texts
    topic: Texts
    subscription: Texts
    create_on_first_use: Flag
    gateway_certificate: File
    gateway_key: File
    gateway_threads: Number
    public_url: Text
    trusted_proxy: Texts
    cors_origin: Texts
    storage: Text
    storage_allow_unreplicated: Flag
    storage_replicated_disk: Flag
    storage_partitions: Number
    storage_lease: Duration
    storage_forward_only: Flag
    queue_scope: Text
    storage_encrypted: Flag
    limit_connections: Number
    limit_request: Number
    limit_requests_arriving: Number
    limit_requests_waiting: Number
    limit_receives_waiting: Number
    limit_storage_memory: Number
    limit_queues_in_memory: Number
    sqs_message_size: Number
    sqs_batch_size: Number
    sqs_batch_entries: Number
    sqs_visibility_timeout_max: Duration
    sqs_delay_max: Duration
    sqs_retention_min: Duration
    sqs_retention_max: Duration
    sqs_wait_max: Duration
    sqs_in_flight: Number
    sqs_in_flight_fifo: Number
    sqs_attributes: Number
    sqs_tags: Number
    sqs_policy_size: Number
    sqs_deduplication: Duration
    sqs_purge_interval: Duration
    sqs_deleted_recently: Duration
    sns_message_size: Number
    sns_policy_size: Number
    sns_jobs_size: Number
    sns_job_subscribers: Number
    sns_batch_entries: Number
    sns_batch_id_length: Number
    sns_name_length: Number
    sns_subject_length: Number
    sns_group_id_length: Number
    sns_page_size: Number
    sns_tags: Number
    sns_tag_key_length: Number
    sns_tag_value_length: Number
    sns_topics: Number
    sns_fifo_topics: Number
    sns_subscriptions: Number
    sns_filter_policies: Number
    sns_account_filter_policies: Number
    sns_token_lifetime: Duration
    sns_deduplication: Duration
    sns_http_deny: Texts
    sns_http_allow: Texts
    sns_http_ca: File
    sns_http_requests: Number
    sns_http_timeout: Duration
    sns_http_retention: Duration
    sns_suspension: Duration
    sns_suspension_failures: Number


DURATIONS = frozenset(name for kind in (CreateOptions, NodeOptions, GatewayOptions)
                      for name, hint in kind.__annotations__.items() if hint == Duration)
