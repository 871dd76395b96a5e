#include "storage/postgres/schema.hpp"

#include <fmt/format.h>

namespace canopy::postgres {

namespace {

constexpr std::uint32_t default_partitions = 8;

static_assert(schema_version == 2, "schema_script stores this number");
constexpr const char* schema_script = R"(
DO $$ BEGIN
  IF to_regnamespace('canopy') IS NULL THEN CREATE SCHEMA canopy; END IF;
END $$;

CREATE TABLE canopy.meta (uuid text PRIMARY KEY, format int NOT NULL, secret text NOT NULL);
INSERT INTO canopy.meta
VALUES (gen_random_uuid(), 2, gen_random_uuid()::text || gen_random_uuid()::text);

CREATE UNLOGGED TABLE canopy.gateway (
  id bigint PRIMARY KEY, address bytea NOT NULL, eligible boolean NOT NULL,
  has_store boolean NOT NULL, expires timestamptz NOT NULL) WITH (fillfactor = 20);

-- The unique key makes FOR KEY SHARE conflict with claims, but not with appends.
CREATE TABLE canopy.part (
  id int PRIMARY KEY, epoch bigint NOT NULL DEFAULT 0, tenure bigint, address bytea,
  lease_ms int, beat bigint NOT NULL DEFAULT 0, last bigint NOT NULL DEFAULT 0, halted text,
  UNIQUE (id, epoch)) WITH (fillfactor = 10);

CREATE TABLE canopy.log (
  part int, last bigint, first bigint NOT NULL, data bytea NOT NULL, PRIMARY KEY (part, last))
  WITH (toast_tuple_target = 8160);
CREATE TABLE canopy.file (
  part int, name text COLLATE "C", id bigint NOT NULL, size bigint NOT NULL,
  PRIMARY KEY (part, name));
CREATE TABLE canopy.chunk (
  part int, file bigint, start bigint, data bytea NOT NULL, PRIMARY KEY (part, file, start));

DO $$ DECLARE name text; prefix text; BEGIN
  FOREACH name IN ARRAY ARRAY['log', 'chunk'] LOOP
    EXECUTE format('ALTER TABLE canopy.%I ALTER data SET STORAGE EXTERNAL', name);
    FOREACH prefix IN ARRAY ARRAY['', 'toast.'] LOOP
      EXECUTE format('ALTER TABLE canopy.%1$I SET (%2$sautovacuum_vacuum_scale_factor = 0, '
        '%2$sautovacuum_vacuum_threshold = 5000, %2$sautovacuum_vacuum_cost_delay = 0, '
        '%2$svacuum_truncate = false)', name, prefix);
    END LOOP;
  END LOOP;
END $$;

-- The catalogue. Only the first pool's is used.
CREATE TABLE canopy.pool (
  name text COLLATE "C" PRIMARY KEY, url text NOT NULL, uuid text NOT NULL,
  partitions int NOT NULL, weight int NOT NULL, zone text NOT NULL, removed boolean NOT NULL);
CREATE TABLE canopy.tenant (account text COLLATE "C" PRIMARY KEY, pool text NOT NULL);
CREATE TABLE canopy.entry (
  account text COLLATE "C", region text COLLATE "C", name text COLLATE "C", pool text NOT NULL,
  part int NOT NULL, generation bigint NOT NULL, PRIMARY KEY (account, region, name));

CREATE FUNCTION canopy.may_append(part canopy.part, epoch bigint, previous bigint)
RETURNS boolean LANGUAGE sql IMMUTABLE AS 'SELECT ($1).epoch = $2 AND ($1).last = $3';

CREATE FUNCTION canopy.is_durable(allow_unreplicated boolean) RETURNS boolean
LANGUAGE sql STABLE AS $$
  SELECT $1 OR (current_setting('fsync') = 'on' AND current_setting('synchronous_commit') = 'on'
                AND current_setting('synchronous_standby_names') <> '') $$;

-- These take the partition, epoch and tenure. Reads use the first, and writes the second.
CREATE FUNCTION canopy.verify(int, bigint, bigint) RETURNS boolean LANGUAGE plpgsql STABLE AS $$
BEGIN
  PERFORM FROM canopy.part WHERE id = $1 AND epoch = $2 AND tenure = $3;
  IF NOT FOUND THEN RAISE 'partition % has been claimed again', $1; END IF;
  RETURN true;
END $$;
CREATE FUNCTION canopy.fence(int, bigint, bigint) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  PERFORM FROM canopy.part WHERE id = $1 AND epoch = $2 AND tenure = $3 FOR KEY SHARE;
  IF NOT FOUND THEN RAISE 'partition % has been claimed again', $1; END IF;
END $$;

-- All of the following are idempotent.
CREATE FUNCTION canopy.write_chunk(int, bigint, bigint, file_name text, file_id bigint,
                                   chunk_start bigint, bytes bytea)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  PERFORM canopy.fence($1, $2, $3);
  INSERT INTO canopy.chunk VALUES ($1, file_id, chunk_start, bytes) ON CONFLICT DO NOTHING;
  INSERT INTO canopy.file VALUES ($1, file_name, file_id, chunk_start + length(bytes))
  ON CONFLICT (part, name) DO UPDATE SET size = excluded.size;
END $$;
CREATE FUNCTION canopy.delete_file(int, bigint, bigint, file_name text, file_id bigint)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  PERFORM canopy.fence($1, $2, $3);
  DELETE FROM canopy.file WHERE part = $1 AND name = file_name AND id = file_id;
  DELETE FROM canopy.chunk WHERE part = $1 AND file = file_id;
END $$;
CREATE FUNCTION canopy.rename_file(int, bigint, bigint, old_name text, new_name text,
                                   replaced_id bigint)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  PERFORM canopy.delete_file($1, $2, $3, new_name, replaced_id);
  UPDATE canopy.file SET name = new_name WHERE part = $1 AND name = old_name;
END $$;
CREATE FUNCTION canopy.cut_log(int, bigint, bigint, last_cut bigint, cut bigint)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  PERFORM canopy.fence($1, $2, $3);
  DELETE FROM canopy.log WHERE part = $1 AND last >= last_cut AND last < cut;
END $$)";

// Its rows are copies that the logs' owners write again, so any database can gain it empty.
constexpr const char* definition_table_script =
    R"(CREATE TABLE canopy.definition (id text COLLATE "C" PRIMARY KEY, data bytea NOT NULL))";

// A trigger records the end of each epoch. See Auditor.
constexpr const char* epoch_table_script = R"(
CREATE TABLE canopy.epoch (
  part int, epoch bigint, tenure bigint, last bigint NOT NULL, halted boolean NOT NULL,
  PRIMARY KEY (part, epoch));
GRANT SELECT ON canopy.epoch TO PUBLIC;
CREATE OR REPLACE FUNCTION canopy.record_epoch() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
  INSERT INTO canopy.epoch VALUES (old.id, old.epoch, old.tenure, old.last, old.halted IS NOT NULL)
  ON CONFLICT DO NOTHING;
  DELETE FROM canopy.epoch WHERE part = old.id AND epoch < old.epoch - 1000;
  RETURN NULL;
END $$;
CREATE TRIGGER epoch_ended AFTER UPDATE OF epoch, halted ON canopy.part FOR EACH ROW
WHEN (old.epoch <> new.epoch OR old.halted IS NOT NULL) EXECUTE FUNCTION canopy.record_epoch())";

// A row of this width fills a page, and needs no TOAST table, whose index would keep TRUNCATE from
// working on a full disk. See reserve.hpp. The grant keeps an existing role's pg_dump working.
constexpr const char* reserve_tables_script = R"(
CREATE TABLE IF NOT EXISTS canopy.file_reserve (filler char(400))
  WITH (fillfactor = 10, autovacuum_enabled = false, vacuum_truncate = false);
CREATE TABLE IF NOT EXISTS canopy.log_reserve (filler char(400))
  WITH (fillfactor = 10, autovacuum_enabled = false, vacuum_truncate = false);
GRANT SELECT ON canopy.file_reserve, canopy.log_reserve TO PUBLIC)";

constexpr const char* begin_schema_change =
    "BEGIN; SELECT pg_advisory_xact_lock(hashtext('canopy schema'))";

bool has_table(Connection& connection, const std::string& name) {
  return connection
             .run("SELECT FROM pg_tables WHERE schemaname = 'canopy' AND tablename = $1", {name})
             .size() > 0;
}

std::uint64_t stored_version(Connection& connection) {
  return connection.run("SELECT format FROM canopy.meta").number(0, 0);
}

}  // namespace

PoolIdentity check_schema(Connection& connection, Durability durability) {
  check_durability(connection, durability);
  if (const std::uint64_t found = stored_version(connection); found > schema_version)
    throw SetupError(
        fmt::format("the database has schema version {}, but this gateway uses version {}: upgrade "
                    "this gateway",
                    found, schema_version));
  const Rows missing = connection.run(R"(
    SELECT current_user::text, privilege, name
    FROM unnest(ARRAY['gateway', 'part', 'log', 'file', 'chunk', 'pool', 'tenant', 'entry',
                      'definition']) name,
         unnest(ARRAY['SELECT', 'INSERT', 'UPDATE', 'DELETE']) privilege
    WHERE NOT has_table_privilege(to_regclass('canopy.' || name), privilege))");
  if (missing.size() > 0)
    throw SetupError(
        fmt::format("permission denied: the role {} lacks the {} privilege on canopy.{}",
                    missing.view(0, 0), missing.view(0, 1), missing.view(0, 2)));
  const Rows meta =
      connection.run("SELECT uuid, secret, (SELECT count(*) FROM canopy.part) FROM canopy.meta");
  return {meta.text(0, 0), meta.text(0, 1), static_cast<std::uint32_t>(meta.number(0, 2))};
}

// Version 1 has the same tables. Its gateways read the version whenever they connect to a pool, and
// then keep that session for as long as they use the pool. While the table is locked, each of them
// is therefore either visible as a session, or will read the new version and stay out.
void upgrade_schema(Connection& connection) {
  if (stored_version(connection) >= schema_version) return;
  try {
    connection.run_script("BEGIN; LOCK TABLE canopy.meta");
  } catch (const SetupError& error) {
    throw SetupError(fmt::format(
        "cannot upgrade the schema canopy, which needs the UPDATE privilege on canopy.meta: {}",
        error.what()));
  }
  const Rows clients = connection.run(R"(
    SELECT coalesce(host(client_addr), 'an unknown address') FROM pg_stat_activity
    WHERE datname = current_database() AND application_name ~ '^canopy [0-9a-f]{8,}( |$)'
    ORDER BY 1)");
  if (clients.size() > 0)
    throw Error(fmt::format(
        "cannot upgrade the database to schema version {} while a gateway that uses version 1 is "
        "connected from {}: stop that gateway and upgrade it",
        schema_version, clients.view(0, 0)));
  connection.run("UPDATE canopy.meta SET format = greatest(format, $1::int)", {schema_version});
  connection.run_script("COMMIT");
}

namespace {

PoolIdentity create_schema(Connection& connection, std::uint32_t partitions,
                           Durability durability) {
  check_durability(connection, durability);
  connection.run_script(begin_schema_change);
  try {
    if (!has_table(connection, "meta")) connection.run_script(schema_script);
    if (!has_table(connection, "definition")) connection.run_script(definition_table_script);
  } catch (const SetupError& error) {
    throw SetupError(fmt::format(
        "cannot create the schema canopy, which needs the CREATE privilege on the database: {}",
        error.what()));
  }
  PoolIdentity identity = check_schema(connection, durability);
  if (partitions == 0 && identity.partitions == 0) partitions = default_partitions;
  if (partitions > identity.partitions) {
    connection.run("INSERT INTO canopy.part (id) SELECT generate_series($1::int, $2::int - 1)",
                   {identity.partitions, partitions});
    identity.partitions = partitions;
  }
  connection.run_script("COMMIT");
  upgrade_schema(connection);
  return identity;
}

}  // namespace

PoolIdentity prepare_database(Database& database, std::uint32_t partitions, Durability durability) {
  PoolIdentity identity;
  database.find_primary([&](Connection& connection) {
    identity = create_schema(connection, partitions, durability);
  });
  return identity;
}

std::string add_safeguards(Connection& connection) {
  const auto lacks_reserves = [&] {
    return !has_table(connection, "file_reserve") || !has_table(connection, "log_reserve");
  };
  if (has_table(connection, "epoch") && !lacks_reserves()) return {};
  const Rows allowed = connection.run(R"(
    SELECT has_schema_privilege('canopy', 'CREATE') AND pg_has_role(relowner, 'USAGE')
    FROM pg_class WHERE oid = 'canopy.part'::regclass)");
  if (allowed.number(0, 0) == 0) return "this role does not own the schema canopy";
  try {
    connection.run_script(begin_schema_change);
    if (!has_table(connection, "epoch")) connection.run_script(epoch_table_script);
    if (lacks_reserves()) connection.run_script(reserve_tables_script);
    connection.run_script("COMMIT");
  } catch (const DiskFull& error) {
    connection.run_script("ROLLBACK");
    return error.what();
  }
  return {};
}

}  // namespace canopy::postgres
