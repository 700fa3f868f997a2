BEGIN TRANSACTION;
CREATE TABLE "django_migrations" ("id" integer NOT NULL PRIMARY KEY AUTOINCREMENT, "app" varchar(255) NOT NULL, "name" varchar(255) NOT NULL, "applied" datetime NOT NULL);
INSERT INTO "django_migrations" VALUES(1,'landed','0001_initial','2027-01-04 22:45:41.007423');
INSERT INTO "django_migrations" VALUES(2,'landed','0002_version_2','2027-01-04 22:45:41.015106');
INSERT INTO "django_migrations" VALUES(3,'landed','0003_version_3','2027-01-04 22:45:41.018915');
CREATE TABLE landed_alerts (
    group_id TEXT NOT NULL,
    cause TEXT NOT NULL,
    raised_at BIGINT DEFAULT 0 NOT NULL,
    requested_at BIGINT DEFAULT 0 NOT NULL,
    unpaged_since BIGINT DEFAULT 0 NOT NULL,
    is_urgent BOOLEAN DEFAULT 0 NOT NULL,
    PRIMARY KEY (group_id, cause)
);
INSERT INTO "landed_alerts" VALUES('ef9a94e73c29d76','60bccf2d7cea',1797509080870743,1797509080870743,1797509080870741,0);
INSERT INTO "landed_alerts" VALUES('487b75385293609','fa7132c9b977',1797509400000235,1797509400000235,1797509400000233,1);
CREATE TABLE landed_attempts (
    task_id CHAR(32) NOT NULL,
    attempt_no BIGINT NOT NULL,
    started_at BIGINT NOT NULL,
    ended_at BIGINT,
    worker TEXT NOT NULL,
    outcome TEXT,
    request TEXT,
    response_code TEXT,
    response_digest BLOB,
    error TEXT,
    traceback TEXT,
    late_outcome TEXT,
    late_at BIGINT,
    request_digest BLOB,
    error_code TEXT,
    error_location TEXT,
    PRIMARY KEY (task_id, attempt_no)
);
INSERT INTO "landed_attempts" VALUES('01a283df9e00791c8143b940983c5cac',1,1797508800000089,1797508800000095,'vm/21859/1eef10','not_sent',NULL,NULL,NULL,'ConnectError: refused','Traceback (most recent call last):
  File "/app/tests/db/releases/v0_6_0/site.py", line 81, in charge
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 1144, in post
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 825, in request
  File "/app/src/landed/effects/call/client.py", line 627, in _send
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 914, in send
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 942, in _send_handling_auth
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 979, in _send_handling_redirects
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 1014, in _send_single_request
  File "/app/src/landed/effects/call/client.py", line 520, in handle_request
  File "/app/src/landed/effects/network/transport.py", line 483, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 455, in handle_request
  File "/app/.venv/lib/python3.11/site-packages/httpx/_transports/mock.py", line 24, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 433, in _respond
httpx.ConnectError: refused
',NULL,NULL,NULL,NULL,'site.py:81');
INSERT INTO "landed_attempts" VALUES('01a283df9e007fc0ba1126497eb65852',1,1797508800000127,1797508800000133,'vm/21859/1eef10','success',NULL,'200',X'DCCD1A42959D5A111F41B0C03A9E72252842F33254AA39DF8C4A9595CB808DEC',NULL,NULL,NULL,NULL,NULL,NULL,NULL);
INSERT INTO "landed_attempts" VALUES('01a283df9e00791c8143b940983c5cac',2,1797508800885570,1797508800885578,'vm/21859/1eef10','not_sent',NULL,NULL,NULL,'ConnectError: refused','Traceback (most recent call last):
  File "/app/tests/db/releases/v0_6_0/site.py", line 81, in charge
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 1144, in post
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 825, in request
  File "/app/src/landed/effects/call/client.py", line 627, in _send
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 914, in send
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 942, in _send_handling_auth
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 979, in _send_handling_redirects
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 1014, in _send_single_request
  File "/app/src/landed/effects/call/client.py", line 520, in handle_request
  File "/app/src/landed/effects/network/transport.py", line 483, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 455, in handle_request
  File "/app/.venv/lib/python3.11/site-packages/httpx/_transports/mock.py", line 24, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 433, in _respond
httpx.ConnectError: refused
',NULL,NULL,NULL,NULL,'site.py:81');
INSERT INTO "landed_attempts" VALUES('01a283df9e00791c8143b940983c5cac',3,1797508801767615,1797508801767623,'vm/21859/1eef10','not_sent',NULL,NULL,NULL,'ConnectError: refused','Traceback (most recent call last):
  File "/app/tests/db/releases/v0_6_0/site.py", line 81, in charge
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 1144, in post
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 825, in request
  File "/app/src/landed/effects/call/client.py", line 627, in _send
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 914, in send
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 942, in _send_handling_auth
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 979, in _send_handling_redirects
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 1014, in _send_single_request
  File "/app/src/landed/effects/call/client.py", line 520, in handle_request
  File "/app/src/landed/effects/network/transport.py", line 483, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 455, in handle_request
  File "/app/.venv/lib/python3.11/site-packages/httpx/_transports/mock.py", line 24, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 433, in _respond
httpx.ConnectError: refused
',NULL,NULL,NULL,NULL,'site.py:81');
INSERT INTO "landed_attempts" VALUES('01a283df9e00791c8143b940983c5cac',4,1797508802853633,1797508802853641,'vm/21859/1eef10','not_sent',NULL,NULL,NULL,'ConnectError: refused','Traceback (most recent call last):
  File "/app/tests/db/releases/v0_6_0/site.py", line 81, in charge
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 1144, in post
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 825, in request
  File "/app/src/landed/effects/call/client.py", line 627, in _send
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 914, in send
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 942, in _send_handling_auth
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 979, in _send_handling_redirects
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 1014, in _send_single_request
  File "/app/src/landed/effects/call/client.py", line 520, in handle_request
  File "/app/src/landed/effects/network/transport.py", line 483, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 455, in handle_request
  File "/app/.venv/lib/python3.11/site-packages/httpx/_transports/mock.py", line 24, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 433, in _respond
httpx.ConnectError: refused
',NULL,NULL,NULL,NULL,'site.py:81');
INSERT INTO "landed_attempts" VALUES('01a283df9e00791c8143b940983c5cac',5,1797508806929932,1797508806929940,'vm/21859/1eef10','not_sent',NULL,NULL,NULL,'ConnectError: refused','Traceback (most recent call last):
  File "/app/tests/db/releases/v0_6_0/site.py", line 81, in charge
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 1144, in post
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 825, in request
  File "/app/src/landed/effects/call/client.py", line 627, in _send
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 914, in send
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 942, in _send_handling_auth
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 979, in _send_handling_redirects
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 1014, in _send_single_request
  File "/app/src/landed/effects/call/client.py", line 520, in handle_request
  File "/app/src/landed/effects/network/transport.py", line 483, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 455, in handle_request
  File "/app/.venv/lib/python3.11/site-packages/httpx/_transports/mock.py", line 24, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 433, in _respond
httpx.ConnectError: refused
',NULL,NULL,NULL,NULL,'site.py:81');
INSERT INTO "landed_attempts" VALUES('01a283df9e00791c8143b940983c5cac',6,1797508820852601,1797508820852609,'vm/21859/1eef10','not_sent',NULL,NULL,NULL,'ConnectError: refused','Traceback (most recent call last):
  File "/app/tests/db/releases/v0_6_0/site.py", line 81, in charge
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 1144, in post
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 825, in request
  File "/app/src/landed/effects/call/client.py", line 627, in _send
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 914, in send
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 942, in _send_handling_auth
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 979, in _send_handling_redirects
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 1014, in _send_single_request
  File "/app/src/landed/effects/call/client.py", line 520, in handle_request
  File "/app/src/landed/effects/network/transport.py", line 483, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 455, in handle_request
  File "/app/.venv/lib/python3.11/site-packages/httpx/_transports/mock.py", line 24, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 433, in _respond
httpx.ConnectError: refused
',NULL,NULL,NULL,NULL,'site.py:81');
INSERT INTO "landed_attempts" VALUES('01a283df9e00791c8143b940983c5cac',7,1797508832866787,1797508832866795,'vm/21859/1eef10','not_sent',NULL,NULL,NULL,'ConnectError: refused','Traceback (most recent call last):
  File "/app/tests/db/releases/v0_6_0/site.py", line 81, in charge
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 1144, in post
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 825, in request
  File "/app/src/landed/effects/call/client.py", line 627, in _send
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 914, in send
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 942, in _send_handling_auth
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 979, in _send_handling_redirects
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 1014, in _send_single_request
  File "/app/src/landed/effects/call/client.py", line 520, in handle_request
  File "/app/src/landed/effects/network/transport.py", line 483, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 455, in handle_request
  File "/app/.venv/lib/python3.11/site-packages/httpx/_transports/mock.py", line 24, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 433, in _respond
httpx.ConnectError: refused
',NULL,NULL,NULL,NULL,'site.py:81');
INSERT INTO "landed_attempts" VALUES('01a283df9e00791c8143b940983c5cac',8,1797508847526273,1797508847526281,'vm/21859/1eef10','not_sent',NULL,NULL,NULL,'ConnectError: refused','Traceback (most recent call last):
  File "/app/tests/db/releases/v0_6_0/site.py", line 81, in charge
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 1144, in post
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 825, in request
  File "/app/src/landed/effects/call/client.py", line 627, in _send
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 914, in send
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 942, in _send_handling_auth
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 979, in _send_handling_redirects
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 1014, in _send_single_request
  File "/app/src/landed/effects/call/client.py", line 520, in handle_request
  File "/app/src/landed/effects/network/transport.py", line 483, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 455, in handle_request
  File "/app/.venv/lib/python3.11/site-packages/httpx/_transports/mock.py", line 24, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 433, in _respond
httpx.ConnectError: refused
',NULL,NULL,NULL,NULL,'site.py:81');
INSERT INTO "landed_attempts" VALUES('01a283df9e00791c8143b940983c5cac',9,1797508866282682,1797508866282690,'vm/21859/1eef10','not_sent',NULL,NULL,NULL,'ConnectError: refused','Traceback (most recent call last):
  File "/app/tests/db/releases/v0_6_0/site.py", line 81, in charge
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 1144, in post
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 825, in request
  File "/app/src/landed/effects/call/client.py", line 627, in _send
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 914, in send
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 942, in _send_handling_auth
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 979, in _send_handling_redirects
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 1014, in _send_single_request
  File "/app/src/landed/effects/call/client.py", line 520, in handle_request
  File "/app/src/landed/effects/network/transport.py", line 483, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 455, in handle_request
  File "/app/.venv/lib/python3.11/site-packages/httpx/_transports/mock.py", line 24, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 433, in _respond
httpx.ConnectError: refused
',NULL,NULL,NULL,NULL,'site.py:81');
INSERT INTO "landed_attempts" VALUES('01a283df9e00791c8143b940983c5cac',10,1797509080870719,1797509080870727,'vm/21859/1eef10','not_sent',NULL,NULL,NULL,'ConnectError: refused','Traceback (most recent call last):
  File "/app/tests/db/releases/v0_6_0/site.py", line 81, in charge
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 1144, in post
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 825, in request
  File "/app/src/landed/effects/call/client.py", line 627, in _send
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 914, in send
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 942, in _send_handling_auth
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 979, in _send_handling_redirects
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 1014, in _send_single_request
  File "/app/src/landed/effects/call/client.py", line 520, in handle_request
  File "/app/src/landed/effects/network/transport.py", line 483, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 455, in handle_request
  File "/app/.venv/lib/python3.11/site-packages/httpx/_transports/mock.py", line 24, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 433, in _respond
httpx.ConnectError: refused
',NULL,NULL,NULL,NULL,'site.py:81');
INSERT INTO "landed_attempts" VALUES('01a283df9e00791c8143b940983c5cac',11,1797509366788684,1797509366788692,'vm/21859/1eef10','not_sent',NULL,NULL,NULL,'ConnectError: refused','Traceback (most recent call last):
  File "/app/tests/db/releases/v0_6_0/site.py", line 81, in charge
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 1144, in post
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 825, in request
  File "/app/src/landed/effects/call/client.py", line 627, in _send
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 914, in send
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 942, in _send_handling_auth
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 979, in _send_handling_redirects
  File "/app/.venv/lib/python3.11/site-packages/httpx/_client.py", line 1014, in _send_single_request
  File "/app/src/landed/effects/call/client.py", line 520, in handle_request
  File "/app/src/landed/effects/network/transport.py", line 483, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 455, in handle_request
  File "/app/.venv/lib/python3.11/site-packages/httpx/_transports/mock.py", line 24, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 433, in _respond
httpx.ConnectError: refused
',NULL,NULL,NULL,NULL,'site.py:81');
INSERT INTO "landed_attempts" VALUES('01a283e8c5c07e81a4ce59074410f255',1,1797509400000139,1797509400000149,'vm/21859/1eef10','failed',NULL,NULL,NULL,'Retry: The function asked to run again with after=1:00:00.','Traceback (most recent call last):
  File "/app/tests/db/releases/v0_6_0/site.py", line 70, in send
landed.Retry: The function asked to run again with after=1:00:00.
',NULL,NULL,NULL,NULL,NULL);
INSERT INTO "landed_attempts" VALUES('01a283e8c5c07ad7b835297c90f1d249',1,1797509400000217,1797509400000222,'vm/21859/1eef10','failed',NULL,NULL,NULL,'KeyError: 6','Traceback (most recent call last):
  File "/app/tests/db/releases/v0_6_0/site.py", line 87, in fax
KeyError: 6
',NULL,NULL,NULL,NULL,NULL);
CREATE TABLE landed_audit_log (
    action_id CHAR(32) NOT NULL,
    actor TEXT NOT NULL,
    action TEXT NOT NULL,
    subject TEXT NOT NULL,
    reason TEXT NOT NULL,
    "before" TEXT NOT NULL,
    "after" TEXT NOT NULL,
    at BIGINT NOT NULL,
    PRIMARY KEY (action_id)
);
CREATE TABLE landed_contracts (
    digest BLOB NOT NULL,
    registration_id CHAR(32) NOT NULL,
    api TEXT NOT NULL,
    declaration BLOB NOT NULL,
    registered_at BIGINT NOT NULL,
    PRIMARY KEY (digest, registration_id)
);
INSERT INTO "landed_contracts" VALUES(X'90B8854BBB67A7C4B0649B93A50846FFD341EDAE40B69E4A167C493F587B7340','01a283df9e00761c88f6fc82eb72920d','model',X'7B22616D62696775697479223A226D616E75616C222C22616D626967756974795F726561736F6E223A22616E206F70657261746F722064656369646573207768656E206E6F207265747279206F72206C6F6F6B75702069732073616665222C22636F6E63757272656E6379223A6E756C6C2C22657870697279223A6E756C6C2C2266656E6365223A6E756C6C2C226B6579223A6E756C6C2C226C6F6F6B7570223A6E756C6C2C226D61785F617474656D707473223A32302C226D61785F73656E6473223A6E756C6C2C22726174655F6C696D6974223A6E756C6C2C2272657472795F77696E646F77223A38363430302C22736F75726365223A22222C227374617475736573223A7B226163636570746564223A5B5D2C22676F6E65223A5B5D2C22696E5F666C69676874223A5B5D2C2269735F737563636573735F64757261626C65223A747275652C226B65795F636F6E666C696374223A5B5D2C226E6F745F6578656375746564223A5B3430312C3430332C3430372C3432352C3432395D2C2272656A656374696F6E73223A5B3430302C3430322C3430342C3430352C3430362C3430392C3431302C3431312C3431322C3431332C3431342C3431352C3431362C3431372C3431382C3431392C3432302C3432312C3432322C3432332C3432342C3432362C3432372C3432382C3433302C3433312C3433322C3433332C3433342C3433352C3433362C3433372C3433382C3433392C3434302C3434312C3434322C3434332C3434342C3434352C3434362C3434372C3434382C3434392C3435302C3435312C3435322C3435332C3435342C3435352C3435362C3435372C3435382C3435392C3436302C3436312C3436322C3436332C3436342C3436352C3436362C3436372C3436382C3436392C3437302C3437312C3437322C3437332C3437342C3437352C3437362C3437372C3437382C3437392C3438302C3438312C3438322C3438332C3438342C3438352C3438362C3438372C3438382C3438392C3439302C3439312C3439322C3439332C3439342C3439352C3439362C3439372C3439382C3439395D2C2273756363657373223A5B3230302C3230312C3230322C3230332C3230342C3230352C3230362C3230372C3230382C3230392C3231302C3231312C3231322C3231332C3231342C3231352C3231362C3231372C3231382C3231392C3232302C3232312C3232322C3232332C3232342C3232352C3232362C3232372C3232382C3232392C3233302C3233312C3233322C3233332C3233342C3233352C3233362C3233372C3233382C3233392C3234302C3234312C3234322C3234332C3234342C3234352C3234362C3234372C3234382C3234392C3235302C3235312C3235322C3235332C3235342C3235352C3235362C3235372C3235382C3235392C3236302C3236312C3236322C3236332C3236342C3236352C3236362C3236372C3236382C3236392C3237302C3237312C3237322C3237332C3237342C3237352C3237362C3237372C3237382C3237392C3238302C3238312C3238322C3238332C3238342C3238352C3238362C3238372C3238382C3238392C3239302C3239312C3239322C3239332C3239342C3239352C3239362C3239372C3239382C3239395D7D2C2273746F7265735F6572726F7273223A6E756C6C2C2274696D656F7574223A33302C22746F6D6273746F6E65223A6E756C6C7D',1797508800000014);
CREATE TABLE landed_effect_causes (
    effect_id CHAR(32) NOT NULL,
    cause_kind TEXT NOT NULL,
    cause_id TEXT NOT NULL,
    function TEXT,
    requested_at BIGINT NOT NULL,
    origin TEXT DEFAULT 'live' NOT NULL,
    PRIMARY KEY (effect_id, cause_kind, cause_id)
);
INSERT INTO "landed_effect_causes" VALUES('01a283df9e007fc0ba1126497eb65852','local','01a283df-9e00-7802-aa48-5421e6d9a03e',NULL,1797508800000032,'live');
INSERT INTO "landed_effect_causes" VALUES('01a283df9e00791c8143b940983c5cac','local','01a283df-9e00-7c43-bf45-edaaffe009d8',NULL,1797508800000040,'live');
CREATE TABLE landed_effects (
    effect_id CHAR(32) NOT NULL,
    api TEXT NOT NULL,
    function TEXT NOT NULL,
    effect_key TEXT,
    payload BLOB,
    payload_form TEXT NOT NULL,
    fingerprint BLOB NOT NULL,
    idempotency_key CHAR(32) NOT NULL,
    pinned_key CHAR(32),
    triggered_at BIGINT,
    contract_digest BLOB NOT NULL,
    order_domain TEXT,
    order_key TEXT,
    version BIGINT,
    order_policy TEXT,
    state TEXT NOT NULL,
    reason TEXT,
    certainty TEXT,
    attempt_no BIGINT DEFAULT 0 NOT NULL,
    first_unknown_attempt BIGINT,
    endpoint_digest BLOB,
    first_started_at BIGINT,
    last_started_at BIGINT,
    key_known_since BIGINT,
    send_deadline BIGINT,
    not_before BIGINT,
    not_after BIGINT,
    is_absence_final BOOLEAN NOT NULL,
    has_late_success BOOLEAN NOT NULL,
    is_contradicted BOOLEAN NOT NULL,
    is_cancel_requested BOOLEAN NOT NULL,
    awaits_operator BOOLEAN NOT NULL,
    status_code BIGINT,
    lookup_count BIGINT DEFAULT 0 NOT NULL,
    uncounted_attempts BIGINT DEFAULT 0 NOT NULL,
    supersedes CHAR(32),
    superseded_by CHAR(32),
    traceparent TEXT,
    tenant TEXT,
    origin TEXT DEFAULT 'live' NOT NULL,
    created_at BIGINT NOT NULL,
    finished_at BIGINT,
    erased_level BIGINT DEFAULT 0 NOT NULL,
    try_now_at BIGINT,
    result BLOB,
    PRIMARY KEY (effect_id),
    CONSTRAINT landed_effects_key UNIQUE (idempotency_key),
    CONSTRAINT landed_effects_state CHECK (state IN ('pending','sending','retry','accepted','unknown','parked','confirmed','rejected','fenced','cancelled'))
);
INSERT INTO "landed_effects" VALUES('01a283df9e007fc0ba1126497eb65852','model','generate','2',X'7B22616E73776572223A327D','jcs-1',X'AD56BE6DEE80EB3454F64CFADC04A70EE4CD864A1C520ABD09409BB8FD38757D','c9bf936d9f0281a4b3df0d4cc0bea37d',NULL,NULL,X'90B8854BBB67A7C4B0649B93A50846FFD341EDAE40B69E4A167C493F587B7340',NULL,NULL,NULL,NULL,'confirmed',NULL,'proven',1,NULL,NULL,1797508800000127,1797508800000127,1797508800000127,1797508830000127,NULL,NULL,0,0,0,0,0,200,0,0,NULL,NULL,NULL,NULL,'live',1797508800000030,1797508800000135,0,NULL,X'7B226C616E6465645F6F6D6974746564223A227468652072657475726E2076616C7565206973206E6F74204A534F4E3A20547970654572726F723A20412076616C7565206F662074797065206F626A6563742063616E6E6F742062652073746F726564206173204A534F4E2E227D');
INSERT INTO "landed_effects" VALUES('01a283df9e00791c8143b940983c5cac','bank','charge','3',X'7B226F72646572223A337D','jcs-1',X'30428DB5EF3B2D3042FE45ADDFDDB101EE0096A78C87C69166F52B47D5B40616','8637a2db317f861db8fcd3f204d636c6',NULL,NULL,X'90B8854BBB67A7C4B0649B93A50846FFD341EDAE40B69E4A167C493F587B7340',NULL,NULL,NULL,NULL,'retry',NULL,NULL,11,NULL,NULL,1797508800000089,1797509366788684,NULL,1797509396788684,NULL,NULL,0,0,0,0,0,NULL,0,0,NULL,NULL,NULL,NULL,'live',1797508800000038,NULL,0,NULL,NULL);
CREATE TABLE landed_fences (
    resource_digest BLOB NOT NULL,
    version BIGINT NOT NULL,
    PRIMARY KEY (resource_digest)
);
CREATE TABLE landed_finished_tasks (
    task_id CHAR(32) NOT NULL,
    created_at BIGINT NOT NULL,
    not_before BIGINT,
    delay_us BIGINT,
    attempts BIGINT DEFAULT 0 NOT NULL,
    order_seq BIGINT,
    cause_id CHAR(32),
    kind TEXT NOT NULL,
    function TEXT NOT NULL,
    "key" TEXT,
    type TEXT,
    body BLOB,
    arguments_digest BLOB,
    cause_digest TEXT,
    order_key TEXT,
    origin TEXT DEFAULT 'live' NOT NULL,
    tenant TEXT,
    state TEXT NOT NULL,
    finished_at BIGINT NOT NULL,
    last_error TEXT,
    proof TEXT,
    lost_workers BIGINT DEFAULT 0 NOT NULL,
    PRIMARY KEY (task_id),
    CONSTRAINT landed_finished_tasks_key UNIQUE (kind, function, "key"),
    CONSTRAINT landed_finished_tasks_kind CHECK (kind IN ('job','handler','done','message','alert')),
    CONSTRAINT landed_finished_tasks_state CHECK (state IN ('done','cancelled'))
);
INSERT INTO "landed_finished_tasks" VALUES('01a283e8c5c074088ffc215e37da8dc7',1797509400000162,NULL,NULL,0,1,'01a283e8c5c07265bfab500bb4b56a76','handler','shopify.count_stock/inventory_levels/update','01a283e8-c5c0-7265-bfab-500bb4b56a76','inventory_levels/update',NULL,NULL,NULL,'2ae7efb142b7ca2a','live',NULL,'done',1797509400000206,NULL,NULL,0);
INSERT INTO "landed_finished_tasks" VALUES('01a283e8c5c07d55bf89d1f638388964',1797509400000177,NULL,NULL,0,1,'01a283e8c5c07ca0992eac0c05e1c830','handler','shopify.count_stock/inventory_levels/update','01a283e8-c5c0-7ca0-992e-ac0c05e1c830','inventory_levels/update',NULL,NULL,NULL,'9da67273cf6b0f1e','live',NULL,'done',1797509400000212,NULL,NULL,0);
CREATE TABLE landed_functions (
    topic TEXT NOT NULL,
    function TEXT NOT NULL,
    shared_name TEXT,
    lineage TEXT,
    about TEXT,
    names TEXT,
    key_template TEXT,
    PRIMARY KEY (topic, function)
);
INSERT INTO "landed_functions" VALUES('event/shopify/inventory_levels/update','shopify.count_stock/inventory_levels/update','shopify.count_stock','shopify.count_stock',NULL,NULL,NULL);
CREATE TABLE landed_idempotency_keys (
    key_digest BLOB NOT NULL,
    scope_digest BLOB NOT NULL,
    state TEXT NOT NULL CHECK (state IN ('started', 'response', 'value', 'rejected', 'tombstoned')),
    fingerprint BLOB NOT NULL,
    status INTEGER,
    outcome BLOB,
    recorded_at BIGINT NOT NULL,
    erased_at BIGINT,
    token BIGINT,
    unknown_at BIGINT,
    is_repeatable BOOLEAN,
    route TEXT,
    path TEXT,
    caller TEXT,
    tenant TEXT,
    error_type TEXT,
    error_location TEXT,
    cause TEXT,
    PRIMARY KEY (key_digest)
) WITHOUT ROWID;
INSERT INTO "landed_idempotency_keys" VALUES(X'EAFBEB9E045A6463D3E9DCC103678F469BA5E33F34CC8DB72846853FF87FBD0B',X'E0A663B78FF27A58406B2596120996883AB3782ADB76E660DAA2E41C2A5365EA','response',X'86EF1F0B0E6BBF4692EEA1E3DB6B9DDB29FDD42FC5E22A3EF94F63DB80DE890C',200,X'5B5B22436F6E74656E742D54797065222C20226170706C69636174696F6E2F6A736F6E225D5D0A7B2269735F66697273745F72656C65617365223A20747275657D',1799102741464846,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
CREATE TABLE landed_incidents (
    incident_id CHAR(32) NOT NULL,
    kind TEXT NOT NULL,
    subject_kind TEXT NOT NULL,
    subject_id TEXT NOT NULL,
    cause TEXT NOT NULL,
    severity TEXT NOT NULL,
    owner TEXT NOT NULL,
    description TEXT NOT NULL,
    opened_at BIGINT NOT NULL,
    state TEXT DEFAULT 'open' NOT NULL,
    decision_id CHAR(32),
    closed_by TEXT,
    closed_at BIGINT,
    resolution_note TEXT,
    PRIMARY KEY (incident_id),
    CONSTRAINT landed_incidents_state CHECK (state IN ('open','retrying','closed'))
);
INSERT INTO "landed_incidents" VALUES('01a283e3e7267a478c99f267ce4fa74a','outage','effect','01a283df-9e00-791c-8143-b940983c5cac','60bccf2d7cea','warning','installation','no call of charge is succeeding',1797509080870741,'open',NULL,NULL,NULL,NULL);
INSERT INTO "landed_incidents" VALUES('01a283e8c5c07e6eac869737a5ea2d37','handler_poison','task','01a283e8-c5c0-7ad7-b835-297c90f1d249','fa7132c9b977','warning','installation','handler fax: KeyError: 6',1797509400000233,'open',NULL,NULL,NULL,NULL);
CREATE TABLE landed_lineage (
    id INTEGER NOT NULL,
    identity TEXT DEFAULT '{}' NOT NULL,
    marks BIGINT DEFAULT 0 NOT NULL,
    marked_at BIGINT NOT NULL,
    restores TEXT DEFAULT '[]' NOT NULL,
    restored_at BIGINT DEFAULT 0 NOT NULL,
    version_floor BIGINT DEFAULT 0 NOT NULL,
    is_paused BOOLEAN NOT NULL,
    PRIMARY KEY (id)
);
CREATE TABLE landed_markers (
    due_at BIGINT,
    digest BLOB NOT NULL,
    fingerprint BLOB NOT NULL,
    state TEXT NOT NULL,
    details TEXT,
    PRIMARY KEY (digest)
) WITHOUT ROWID;
INSERT INTO "landed_markers" VALUES(NULL,X'A6D1347DC8793EC3DB50E162B133FC6B',X'','',NULL);
CREATE TABLE landed_meta (
    name TEXT NOT NULL,
    value TEXT NOT NULL,
    PRIMARY KEY (name)
);
INSERT INTO "landed_meta" VALUES('installation','8499beadda1fbaa2963bb1d19ae17cd3e9c7109d8bab07a1269f459702cd5fb1');
INSERT INTO "landed_meta" VALUES('digest_key','6c7371103767d603aa5004582732b66d9be2d9601b76144ea801baaf0cdcf7df');
INSERT INTO "landed_meta" VALUES('newest_us','1797509400000100');
CREATE TABLE landed_migrations (
	tables TEXT NOT NULL, 
	version INTEGER NOT NULL, 
	oldest_compatible INTEGER NOT NULL, 
	applied_at DATETIME DEFAULT CURRENT_TIMESTAMP, 
	PRIMARY KEY (tables, version)
);
INSERT INTO "landed_migrations" VALUES('core',1,1,'2027-01-04 22:45:41');
INSERT INTO "landed_migrations" VALUES('core',2,1,'2027-01-04 22:45:41');
INSERT INTO "landed_migrations" VALUES('core',3,3,'2027-01-04 22:45:41');
INSERT INTO "landed_migrations" VALUES('idempotency',1,1,'2027-01-04 22:45:41');
CREATE TABLE landed_order_heads (
    order_domain TEXT NOT NULL,
    order_key TEXT NOT NULL,
    last_seq BIGINT DEFAULT 0 NOT NULL,
    last_version BIGINT,
    confirmed_version BIGINT,
    confirmed_at BIGINT,
    PRIMARY KEY (order_domain, order_key)
);
CREATE TABLE landed_page_groups (
    group_id TEXT NOT NULL,
    locked_at BIGINT NOT NULL,
    quiet_until BIGINT DEFAULT 0 NOT NULL,
    covered_until BIGINT DEFAULT 0 NOT NULL,
    page_id BIGINT DEFAULT 0 NOT NULL,
    accepted_by TEXT DEFAULT '' NOT NULL,
    PRIMARY KEY (group_id)
);
INSERT INTO "landed_page_groups" VALUES('ef9a94e73c29d76',1797509080870743,0,0,0,'');
INSERT INTO "landed_page_groups" VALUES('487b75385293609',1797509400000235,0,0,0,'');
CREATE TABLE landed_projection_cursors (
    name TEXT NOT NULL,
    revision BIGINT NOT NULL,
    state TEXT NOT NULL,
    behind_since BIGINT,
    checked_at BIGINT NOT NULL,
    PRIMARY KEY (name)
);
CREATE TABLE landed_projection_versions (
    projection TEXT NOT NULL,
    "key" BLOB NOT NULL,
    version BIGINT NOT NULL,
    aggregate_id TEXT NOT NULL,
    tenant TEXT,
    PRIMARY KEY (projection, "key")
);
CREATE TABLE landed_quarantine (
    receipt_id CHAR(32) NOT NULL,
    reason TEXT NOT NULL,
    detail TEXT NOT NULL,
    owner TEXT NOT NULL,
    opened_at BIGINT NOT NULL,
    order_key TEXT,
    order_seq BIGINT,
    decision TEXT DEFAULT 'open' NOT NULL,
    decided_by TEXT,
    decided_at BIGINT,
    decision_note TEXT,
    differing_fields TEXT,
    PRIMARY KEY (receipt_id),
    CONSTRAINT landed_quarantine_decision CHECK (decision IN ('open','released','rejected'))
);
CREATE TABLE landed_queues (
    queue TEXT NOT NULL,
    paused_at BIGINT,
    paused_by TEXT,
    pause_reason TEXT,
    checked_at BIGINT,
    failing_since BIGINT,
    lag BIGINT,
    lease_owner TEXT,
    lease_until BIGINT,
    holders TEXT,
    grants TEXT,
    PRIMARY KEY (queue)
);
CREATE TABLE landed_receipt_conflicts (
    conflict_id CHAR(32) NOT NULL,
    receipt_id CHAR(32) NOT NULL,
    fingerprint_form TEXT NOT NULL,
    fingerprint BLOB NOT NULL,
    body BLOB,
    schema_version TEXT,
    auth_key_id TEXT NOT NULL,
    received_at BIGINT NOT NULL,
    PRIMARY KEY (conflict_id),
    CONSTRAINT landed_conflicts_once UNIQUE (receipt_id, fingerprint)
);
CREATE TABLE landed_receipts (
    receipt_id CHAR(32) NOT NULL,
    source TEXT NOT NULL,
    identity_digest BLOB NOT NULL,
    event_source TEXT,
    event_id TEXT,
    identity_rule TEXT NOT NULL,
    type TEXT NOT NULL,
    schema_version TEXT,
    subject TEXT,
    occurred_at BIGINT,
    signed_at BIGINT,
    received_at BIGINT NOT NULL,
    fingerprint_form TEXT NOT NULL,
    fingerprint BLOB NOT NULL,
    size_bytes BIGINT NOT NULL,
    content_type TEXT,
    auth_method TEXT NOT NULL,
    auth_key_id TEXT NOT NULL,
    auth_result TEXT NOT NULL,
    transport TEXT NOT NULL,
    transport_ref TEXT,
    disposition TEXT NOT NULL,
    disposition_reason TEXT,
    origin TEXT DEFAULT 'live' NOT NULL,
    sequence TEXT,
    tenant TEXT,
    finished_at BIGINT,
    erased_level BIGINT DEFAULT 0 NOT NULL,
    headers TEXT,
    body BLOB,
    is_conflict BOOLEAN DEFAULT 0 NOT NULL,
    id_suffix TEXT,
    PRIMARY KEY (receipt_id),
    CONSTRAINT landed_receipts_identity UNIQUE (identity_digest),
    CONSTRAINT landed_receipts_disposition CHECK (disposition IN ('accepted','ignored','quarantined','released','rejected'))
);
INSERT INTO "landed_receipts" VALUES('01a283e8c5c07265bfab500bb4b56a76','shopify',X'3D435CE5D4703C7CFE8792EAFADEF9B4F33DB4607267D3ACCF7FC35AC33B4ED8','shopify/inventory_levels/update','one action','field','inventory_levels/update',NULL,NULL,NULL,NULL,1797509400000159,'jcs-1',X'48E42BA3E5939D4024FA199E04497762A917F8E861BD4C38785A4052A97091EF',58,NULL,'hmac','shopify-1','verified','http',NULL,'accepted',NULL,'live',NULL,NULL,NULL,0,'{"x-shopify-event-id": "one action", "x-shopify-topic": "inventory_levels/update"}',X'7B22696E76656E746F72795F6974656D5F6964223A20312C20226C6F636174696F6E5F6964223A20392C2022617661696C61626C65223A20357D',0,NULL);
INSERT INTO "landed_receipts" VALUES('01a283e8c5c07ca0992eac0c05e1c830','shopify',X'C4886EED30BFFA80456E42C462ADDF193FE132078EB24E4C107B2A4F2E7C3B14','shopify/inventory_levels/update','one action~185b24d9b65771b0','field','inventory_levels/update',NULL,NULL,NULL,NULL,1797509400000174,'jcs-1',X'F6E70AE9092C7F3BB29B8A572A8845C21A12622DF82FD63CC0C825653A0D61A3',58,NULL,'hmac','shopify-1','verified','http',NULL,'accepted',NULL,'live',NULL,NULL,NULL,0,'{"x-shopify-event-id": "one action", "x-shopify-topic": "inventory_levels/update"}',X'7B22696E76656E746F72795F6974656D5F6964223A20322C20226C6F636174696F6E5F6964223A20392C2022617661696C61626C65223A20357D',0,NULL);
CREATE TABLE landed_reconciliations (
    reconciliation_id CHAR(32) NOT NULL,
    effect_id CHAR(32) NOT NULL,
    checked_at BIGINT NOT NULL,
    method TEXT NOT NULL,
    result TEXT NOT NULL,
    finality TEXT DEFAULT 'none' NOT NULL,
    evidence_digest BLOB,
    evidence TEXT,
    decision TEXT NOT NULL,
    repeats BIGINT DEFAULT 1 NOT NULL,
    PRIMARY KEY (reconciliation_id)
);
CREATE TABLE landed_replays (
    replay_id CHAR(32) NOT NULL,
    kind TEXT NOT NULL,
    source TEXT NOT NULL,
    input TEXT NOT NULL,
    requested_by TEXT NOT NULL,
    approved_by TEXT NOT NULL,
    reason TEXT NOT NULL,
    started_at BIGINT NOT NULL,
    ended_at BIGINT,
    report TEXT,
    PRIMARY KEY (replay_id)
);
CREATE TABLE landed_stats (
    period_s BIGINT NOT NULL,
    function TEXT NOT NULL,
    start_at BIGINT NOT NULL,
    kind TEXT NOT NULL,
    outcome TEXT NOT NULL,
    bucket_ms BIGINT NOT NULL,
    count BIGINT NOT NULL,
    duration_us BIGINT NOT NULL,
    PRIMARY KEY (period_s, function, start_at, kind, outcome, bucket_ms)
);
CREATE TABLE landed_tasks (
    task_id CHAR(32) NOT NULL,
    created_at BIGINT NOT NULL,
    not_before BIGINT,
    delay_us BIGINT,
    attempts BIGINT DEFAULT 0 NOT NULL,
    order_seq BIGINT,
    cause_id CHAR(32),
    kind TEXT NOT NULL,
    function TEXT NOT NULL,
    "key" TEXT,
    type TEXT,
    body BLOB,
    arguments_digest BLOB,
    cause_digest TEXT,
    order_key TEXT,
    origin TEXT DEFAULT 'live' NOT NULL,
    tenant TEXT,
    state TEXT,
    queue TEXT NOT NULL,
    order_domain TEXT,
    ready_at BIGINT,
    triggered_at BIGINT,
    claims BIGINT DEFAULT 0 NOT NULL,
    expired_leases BIGINT DEFAULT 0 NOT NULL,
    lease_until BIGINT,
    lease_token CHAR(32),
    worker TEXT,
    run_lock BIGINT,
    last_error TEXT,
    error_location TEXT,
    traceparent TEXT,
    is_blocked BOOLEAN DEFAULT 0 NOT NULL,
    lost_workers BIGINT DEFAULT 0 NOT NULL,
    interruptions BIGINT DEFAULT 0 NOT NULL,
    retry_after_until BIGINT,
    waiting_since BIGINT,
    run_started_at BIGINT,
    PRIMARY KEY (task_id),
    CONSTRAINT landed_tasks_kind CHECK (kind IN ('job','handler','done','message','alert','effect','placeholder')),
    CONSTRAINT landed_tasks_state CHECK (state IN ('queued','parked'))
);
INSERT INTO "landed_tasks" VALUES('01a283df9e007fc3a4c5d1afd6b1fde5',1797508800000025,NULL,NULL,0,NULL,NULL,'job','poll','1',NULL,X'7B22766964656F223A317D',X'2A66C47F75D7AE0A3D42C535D8EFAB37B66FD984FE4A049436CC837BA39FF1A5',NULL,NULL,'live',NULL,'queued','handle',NULL,1797512400000070,NULL,1,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,0,0,NULL,NULL,NULL);
INSERT INTO "landed_tasks" VALUES('01a283df9e00791c8143b940983c5cac',1797508800000042,NULL,NULL,0,NULL,NULL,'effect','charge',NULL,NULL,NULL,NULL,NULL,NULL,'live',NULL,NULL,'effect:bank',NULL,1797509524587300,NULL,11,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,0,0,NULL,NULL,NULL);
INSERT INTO "landed_tasks" VALUES('01a283e3e72675ad91f361f535606cb9',1797509080870752,1797509140870743,NULL,0,NULL,NULL,'alert','alerts','60bccf2d7cea/01a283e3-e726-747d-9208-0b820402988a','outage',X'7B226B696E64223A226F7574616765222C227365766572697479223A227761726E696E67222C226F776E6572223A22696E7374616C6C6174696F6E222C227375626A656374223A226566666563742F30316132383364662D396530302D373931632D383134332D623934303938336335636163222C226361757365223A22363062636366326437636561222C2273636F7065223A2262616E6B222C2267726F75705F6B696E64223A22726574726965735F657868617573746564227D',NULL,'0ef7da595ccce72',NULL,'live',NULL,'queued','alert',NULL,1797509140870743,NULL,0,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,0,0,NULL,NULL,NULL);
INSERT INTO "landed_tasks" VALUES('01a283e8c5c07e81a4ce59074410f255',1797509400000121,NULL,NULL,1,NULL,NULL,'job','send','4',NULL,X'7B226D61696C223A347D',X'8BDBF5246DF911274FA8804B0794511A4A9B4EDE3068B7EA568037AFA3F605F8',NULL,NULL,'live',NULL,'queued','handle',NULL,1797513000000153,NULL,1,0,NULL,NULL,NULL,NULL,'Retry: The function asked to run again with after=1:00:00.','send, in site.py line 70',NULL,0,0,0,NULL,NULL,NULL);
INSERT INTO "landed_tasks" VALUES('01a283e8c5c07ad7b835297c90f1d249',1797509400000183,NULL,NULL,0,NULL,NULL,'job','fax','6',NULL,X'7B227265706F7274223A367D',X'CD9EB8942EA9DAF718FF64A9FA032C24BA3BC1FFC0224698374DEEC3FA1BFDE6',NULL,NULL,'live',NULL,'parked','handle',NULL,NULL,NULL,1,0,NULL,NULL,NULL,NULL,'KeyError: 6','fax, in site.py line 87',NULL,0,0,0,NULL,NULL,NULL);
INSERT INTO "landed_tasks" VALUES('01a283e8c5c07e4d9364b3f8f639fcc3',1797509400000244,1797509460000235,NULL,0,NULL,NULL,'alert','alerts','fa7132c9b977/01a283e8-c5c0-7071-97a3-f2f8032419f8','handler_poison',X'7B226B696E64223A2268616E646C65725F706F69736F6E222C227365766572697479223A227761726E696E67222C226F776E6572223A22696E7374616C6C6174696F6E222C227375626A656374223A227461736B2F30316132383365382D633563302D376164372D623833352D323937633930663164323439222C226361757365223A22666137313332633962393737222C2273636F7065223A22222C2267726F75705F6B696E64223A22227D',NULL,'e114ec039cebee0',NULL,'live',NULL,'queued','alert',NULL,1797509460000235,NULL,0,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,0,0,NULL,NULL,NULL);
INSERT INTO "landed_tasks" VALUES('01a283e8c5c0715d92516831b3c1e04a',1797509400000286,NULL,NULL,0,NULL,NULL,'job','export','5',NULL,X'7B227265706F7274223A352C22636F6C756D6E73223A7B22746F74616C223A342E302C226964223A317D7D',X'E0A15DA95A17587575A44812266C6E0DDB8387D05451AF167E3C4495B3559C9B',NULL,NULL,'live',NULL,'queued','handle',NULL,1797509400000286,NULL,0,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,0,0,NULL,NULL,NULL);
INSERT INTO "landed_tasks" VALUES('01a283e8c5c07f51977d1c852a1cdcb1',1797509400000291,NULL,NULL,0,NULL,NULL,'job','django.tasks.default.pdf.low','job_01a283e8c5c0732a9e8a7ed5e71c4ecc','tests.db.releases.v0_6_0.site.render',X'7B227461736B223A2274657374732E64622E72656C65617365732E76305F365F302E736974652E72656E646572222C22617267756D656E7473223A225B5B7B5C22746F74616C5C223A20342E302C205C2269645C223A20317D5D2C207B7D5D222C227175657565223A22706466222C227072696F72697479223A2D31307D',NULL,NULL,NULL,'live',NULL,'queued','handle',NULL,1797509400000291,NULL,0,0,NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,0,0,NULL,NULL,NULL);
CREATE TABLE landed_workers (
    worker_id CHAR(32) NOT NULL,
    host TEXT NOT NULL,
    pid BIGINT NOT NULL,
    version TEXT NOT NULL,
    started_at BIGINT NOT NULL,
    seen_at BIGINT NOT NULL,
    queues TEXT NOT NULL,
    functions TEXT DEFAULT '[]' NOT NULL,
    has_stopped BOOLEAN DEFAULT 0 NOT NULL,
    PRIMARY KEY (worker_id)
);
CREATE INDEX landed_receipts_activity ON landed_receipts (disposition, receipt_id) WHERE disposition IN ('ignored','quarantined','rejected');
CREATE INDEX landed_receipts_event ON landed_receipts (event_id);
CREATE INDEX landed_receipts_finished ON landed_receipts (finished_at) WHERE finished_at IS NOT NULL;
CREATE INDEX landed_receipts_subject ON landed_receipts (subject) WHERE subject IS NOT NULL;
CREATE INDEX landed_receipts_tenant_activity ON landed_receipts (tenant, disposition, receipt_id) WHERE tenant IS NOT NULL AND disposition IN ('ignored','quarantined','rejected');
CREATE INDEX landed_receipts_type ON landed_receipts (source, type, received_at);
CREATE INDEX landed_receipts_unfinished ON landed_receipts (received_at) WHERE finished_at IS NULL;
CREATE TRIGGER landed_receipts_immutable BEFORE UPDATE OF body ON main.landed_receipts FOR EACH ROW
WHEN (OLD.disposition IN ('quarantined','rejected') AND ((NEW.body IS NOT OLD.body AND NEW.body IS NOT NULL AND substr(NEW.body, 1, 4) <> x'804c5031')))
BEGIN SELECT RAISE(ABORT, 'landed_receipts: these columns are immutable; a payload may only be erased'); END;
CREATE INDEX landed_quarantine_open ON landed_quarantine (opened_at) WHERE decision = 'open';
CREATE TRIGGER landed_quarantine_no_delete BEFORE DELETE ON main.landed_quarantine FOR EACH ROW
WHEN (OLD.decision = 'open')
BEGIN SELECT RAISE(ABORT, 'landed_quarantine: open rows are never deleted'); END;
CREATE TRIGGER landed_quarantine_immutable BEFORE UPDATE OF receipt_id, reason, owner, opened_at, detail
ON main.landed_quarantine FOR EACH ROW
WHEN (NEW.receipt_id IS NOT OLD.receipt_id OR NEW.reason IS NOT OLD.reason OR NEW.owner IS NOT OLD.owner
  OR NEW.opened_at IS NOT OLD.opened_at
  OR (NEW.detail IS NOT OLD.detail AND NEW.detail <> '' AND substr(NEW.detail, 1, 4) <> 'LP1~'))
BEGIN SELECT RAISE(ABORT, 'landed_quarantine: these columns are immutable; a payload may only be erased'); END;
CREATE INDEX landed_tasks_activity ON landed_tasks (kind, function, state, task_id);
CREATE INDEX landed_tasks_cause ON landed_tasks (cause_id) WHERE cause_id IS NOT NULL;
CREATE INDEX landed_tasks_due ON landed_tasks (queue, function, ready_at);
CREATE INDEX landed_tasks_failing ON landed_tasks (created_at) WHERE state = 'queued' AND last_error IS NOT NULL;
CREATE INDEX landed_tasks_order ON landed_tasks (order_key, order_domain, queue, order_seq) WHERE order_key IS NOT NULL;
CREATE INDEX landed_tasks_run_lock ON landed_tasks (run_lock) WHERE run_lock IS NOT NULL;
CREATE INDEX landed_tasks_tenant_activity ON landed_tasks (tenant, kind, function, state, task_id) WHERE tenant IS NOT NULL AND state IS NOT NULL;
CREATE INDEX landed_tasks_tenant_due ON landed_tasks (queue, function, tenant, ready_at) WHERE tenant IS NOT NULL;
CREATE UNIQUE INDEX landed_tasks_key ON landed_tasks (kind, function, "key") WHERE key IS NOT NULL;
CREATE INDEX landed_tasks_free ON landed_tasks (queue, function, (ready_at + 0)) WHERE NOT is_blocked;
CREATE INDEX landed_tasks_tenant_free ON landed_tasks (queue, function, tenant, (ready_at + 0)) WHERE tenant IS NOT NULL AND NOT is_blocked;
CREATE INDEX landed_tasks_cause_digest ON landed_tasks (cause_digest) WHERE cause_digest IS NOT NULL;
CREATE INDEX landed_finished_tasks_activity ON landed_finished_tasks (kind, function, state, finished_at, task_id);
CREATE INDEX landed_finished_tasks_cause ON landed_finished_tasks (cause_id) WHERE cause_id IS NOT NULL;
CREATE INDEX landed_finished_tasks_oldest ON landed_finished_tasks (finished_at) WHERE state IN ('done','cancelled');
CREATE INDEX landed_finished_tasks_tenant_activity ON landed_finished_tasks (tenant, kind, function, state, finished_at, task_id) WHERE tenant IS NOT NULL;
CREATE INDEX landed_finished_tasks_cause_digest ON landed_finished_tasks (cause_digest) WHERE cause_digest IS NOT NULL;
CREATE INDEX landed_effects_activity ON landed_effects (function, state, finished_at, effect_id);
CREATE INDEX landed_effects_business_key ON landed_effects (effect_key);
CREATE INDEX landed_effects_confirmed_order ON landed_effects (order_domain, order_key, version) WHERE order_domain IS NOT NULL AND state IN ('confirmed');
CREATE INDEX landed_effects_deadline ON landed_effects (not_after) WHERE not_after IS NOT NULL AND state IN ('pending','retry','parked');
CREATE INDEX landed_effects_finished ON landed_effects (finished_at) WHERE finished_at IS NOT NULL;
CREATE INDEX landed_effects_open_order ON landed_effects (order_domain, order_key, version) WHERE state NOT IN ('confirmed','rejected','fenced','cancelled');
CREATE INDEX landed_effects_pinned_key ON landed_effects (pinned_key) WHERE pinned_key IS NOT NULL;
CREATE INDEX landed_effects_retry ON landed_effects (created_at) WHERE state = 'retry';
CREATE INDEX landed_effects_sending ON landed_effects (send_deadline) WHERE state = 'sending';
CREATE INDEX landed_effects_tenant_activity ON landed_effects (tenant, function, state, finished_at, effect_id) WHERE tenant IS NOT NULL;
CREATE INDEX landed_effects_unknown ON landed_effects (api, key_known_since) WHERE state IN ('unknown','accepted');
CREATE INDEX landed_effects_unknown_ids ON landed_effects (effect_id) WHERE state IN ('unknown','accepted');
CREATE UNIQUE INDEX landed_effects_version ON landed_effects (order_domain, order_key, version) WHERE order_policy IS NOT NULL;
CREATE TRIGGER landed_effects_immutable BEFORE UPDATE OF effect_id, api, function, payload_form, fingerprint, idempotency_key, tenant, created_at, payload, effect_key
ON main.landed_effects FOR EACH ROW
WHEN (NEW.effect_id IS NOT OLD.effect_id OR NEW.api IS NOT OLD.api OR NEW.function IS NOT OLD.function
  OR NEW.payload_form IS NOT OLD.payload_form OR NEW.fingerprint IS NOT OLD.fingerprint
  OR NEW.idempotency_key IS NOT OLD.idempotency_key OR NEW.tenant IS NOT OLD.tenant
  OR NEW.created_at IS NOT OLD.created_at
  OR (NEW.payload IS NOT OLD.payload AND NEW.payload IS NOT NULL AND substr(NEW.payload, 1, 4) <> x'804c5031')
  OR (NEW.effect_key IS NOT OLD.effect_key AND NEW.effect_key IS NOT NULL))
BEGIN SELECT RAISE(ABORT, 'landed_effects: these columns are immutable; a payload may only be erased'); END;
CREATE INDEX landed_effect_causes_cause ON landed_effect_causes (cause_kind, cause_id);
CREATE INDEX landed_reconciliations_effect ON landed_reconciliations (effect_id, checked_at);
CREATE TRIGGER landed_markers_no_delete BEFORE DELETE ON main.landed_markers FOR EACH ROW
BEGIN SELECT RAISE(ABORT, 'landed_markers: rows are never deleted'); END;
CREATE INDEX landed_incidents_causes ON landed_incidents (cause, opened_at, state, decision_id) WHERE state <> 'closed';
CREATE INDEX landed_incidents_closed ON landed_incidents (closed_at, incident_id) WHERE state = 'closed';
CREATE INDEX landed_incidents_oldest ON landed_incidents (opened_at) WHERE state <> 'closed';
CREATE INDEX landed_incidents_subject ON landed_incidents (subject_id);
CREATE UNIQUE INDEX landed_incidents_open ON landed_incidents (subject_id, kind) WHERE state <> 'closed';
CREATE INDEX landed_incidents_requests ON landed_incidents (subject_id) WHERE state <> 'closed' AND kind = 'unknown_request';
CREATE INDEX landed_page_groups_oldest ON landed_page_groups (locked_at);
CREATE INDEX landed_audit_log_newest ON landed_audit_log (at);
CREATE INDEX landed_audit_log_subject ON landed_audit_log (subject, at);
CREATE INDEX landed_audit_log_actions ON landed_audit_log (action, at);
CREATE TRIGGER landed_audit_log_no_delete BEFORE DELETE ON main.landed_audit_log FOR EACH ROW
BEGIN SELECT RAISE(ABORT, 'landed_audit_log: rows are never deleted'); END;
CREATE TRIGGER landed_audit_log_immutable BEFORE UPDATE OF action_id, actor, action, subject, at, reason, before, after
ON main.landed_audit_log FOR EACH ROW
WHEN (NEW.action_id IS NOT OLD.action_id OR NEW.actor IS NOT OLD.actor OR NEW.action IS NOT OLD.action
  OR NEW.subject IS NOT OLD.subject OR NEW.at IS NOT OLD.at OR (NEW.reason IS NOT OLD.reason AND NEW.reason <> '')
  OR (NEW.before IS NOT OLD.before AND NEW.before <> '') OR (NEW.after IS NOT OLD.after AND NEW.after <> ''))
BEGIN SELECT RAISE(ABORT, 'landed_audit_log: these columns are immutable; a payload may only be erased'); END;
CREATE INDEX landed_stats_oldest ON landed_stats (period_s, start_at);
CREATE TRIGGER landed_tasks_arrive AFTER INSERT ON landed_tasks WHEN NEW.order_key IS NOT NULL BEGIN
  UPDATE landed_tasks SET is_blocked = NOT is_blocked WHERE task_id = NEW.task_id AND is_blocked <> EXISTS (
    SELECT 1 FROM landed_tasks WHERE order_key = NEW.order_key AND order_domain = NEW.order_domain AND queue = NEW.queue AND order_seq < NEW.order_seq
  );
END;
CREATE TRIGGER landed_tasks_move AFTER UPDATE OF order_key, order_domain, queue, order_seq ON landed_tasks WHEN coalesce(OLD.order_key, NEW.order_key) IS NOT NULL BEGIN
  UPDATE landed_tasks SET is_blocked = NOT is_blocked WHERE task_id = NEW.task_id AND is_blocked <> EXISTS (
    SELECT 1 FROM landed_tasks WHERE order_key = NEW.order_key AND order_domain = NEW.order_domain AND queue = NEW.queue AND order_seq < NEW.order_seq
  );
  UPDATE landed_tasks SET is_blocked = 0 WHERE is_blocked AND order_key = OLD.order_key AND order_domain = OLD.order_domain AND queue = OLD.queue AND order_seq = (
    SELECT min(order_seq) FROM landed_tasks WHERE order_key = OLD.order_key AND order_domain = OLD.order_domain AND queue = OLD.queue
  );
END;
CREATE TRIGGER landed_tasks_leave AFTER DELETE ON landed_tasks WHEN OLD.order_key IS NOT NULL BEGIN
  UPDATE landed_tasks SET is_blocked = 0 WHERE is_blocked AND order_key = OLD.order_key AND order_domain = OLD.order_domain AND queue = OLD.queue AND order_seq = (
    SELECT min(order_seq) FROM landed_tasks WHERE order_key = OLD.order_key AND order_domain = OLD.order_domain AND queue = OLD.queue
  );
END;
CREATE INDEX landed_idempotency_keys_to_erase ON landed_idempotency_keys (recorded_at) WHERE erased_at IS NULL;
CREATE INDEX landed_idempotency_keys_unresolved ON landed_idempotency_keys (unknown_at) WHERE unknown_at IS NOT NULL AND is_repeatable IS NULL;
DELETE FROM "sqlite_sequence";
INSERT INTO "sqlite_sequence" VALUES('django_migrations',3);
COMMIT;
