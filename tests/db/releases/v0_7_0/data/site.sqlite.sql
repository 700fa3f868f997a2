BEGIN TRANSACTION;
CREATE TABLE "django_migrations" ("id" integer NOT NULL PRIMARY KEY AUTOINCREMENT, "app" varchar(255) NOT NULL, "name" varchar(255) NOT NULL, "applied" datetime NOT NULL);
INSERT INTO "django_migrations" VALUES(1,'landed','0001_initial','2027-01-09 19:42:03.535259');
INSERT INTO "django_migrations" VALUES(2,'landed','0002_version_2','2027-01-09 19:42:03.559138');
INSERT INTO "django_migrations" VALUES(3,'landed','0003_version_3','2027-01-09 19:42:03.583722');
INSERT INTO "django_migrations" VALUES(4,'landed','0004_version_4','2027-01-09 19:42:03.652657');
CREATE TABLE landed_alerts (
    group_id TEXT NOT NULL,
    cause TEXT NOT NULL,
    raised_at BIGINT DEFAULT 0 NOT NULL,
    requested_at BIGINT DEFAULT 0 NOT NULL,
    unpaged_since BIGINT DEFAULT 0 NOT NULL,
    is_urgent BOOLEAN DEFAULT 0 NOT NULL,
    PRIMARY KEY (group_id, cause)
);
INSERT INTO "landed_alerts" VALUES('ef9a94e73c29d76','60bccf2d7cea',1797509080870662,1797509080870662,1797509080870660,0);
INSERT INTO "landed_alerts" VALUES('487b75385293609','fa7132c9b977',1797509400000267,1797509400000267,1797509400000265,1);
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
    error_location TEXT, is_ended_by_read BOOLEAN DEFAULT 0 NOT NULL, ending TEXT, start_token CHAR(32),
    PRIMARY KEY (task_id, attempt_no)
);
INSERT INTO "landed_attempts" VALUES('01a283df9e0074edbd5d3e69317d37f6',1,1797508800000098,1797508800000104,'vm/32086/d5b84b','not_sent',NULL,NULL,NULL,'ConnectError: refused','Traceback (most recent call last):
  File "/app/tests/db/releases/v0_7_0/site.py", line 80, in charge
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 1144, in post
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 825, in request
  File "/app/src/landed/effects/call/client.py", line 205, in _send
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 914, in send
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 942, in _send_handling_auth
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 979, in _send_handling_redirects
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 1014, in _send_single_request
  File "/app/src/landed/effects/call/client.py", line 59, in handle_request
  File "/app/src/landed/http/transport.py", line 459, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 487, in handle_request
  File "/app/.venv/lib/python3.15/site-packages/httpx/_transports/mock.py", line 24, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 428, in _respond
httpx.ConnectError: refused
',NULL,NULL,NULL,NULL,'site.py:80',0,NULL,'01a283df9e0074edbd5eec73603119d8');
INSERT INTO "landed_attempts" VALUES('01a283df9e0074edbd5d08e15a9166ad',1,1797508800000146,1797508800000152,'vm/32086/d5b84b','success',NULL,'200',X'4AF488B384EBC4D8D3FABF81D6D4DE7A6C2571CE42C5F6F10E87857798050529',NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,'01a283df9e0074edbd5f2727ea27d6df');
INSERT INTO "landed_attempts" VALUES('01a283df9e0074edbd5d3e69317d37f6',2,1797508800885569,1797508800885577,'vm/32086/d5b84b','not_sent',NULL,NULL,NULL,'ConnectError: refused','Traceback (most recent call last):
  File "/app/tests/db/releases/v0_7_0/site.py", line 80, in charge
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 1144, in post
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 825, in request
  File "/app/src/landed/effects/call/client.py", line 205, in _send
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 914, in send
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 942, in _send_handling_auth
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 979, in _send_handling_redirects
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 1014, in _send_single_request
  File "/app/src/landed/effects/call/client.py", line 59, in handle_request
  File "/app/src/landed/http/transport.py", line 459, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 487, in handle_request
  File "/app/.venv/lib/python3.15/site-packages/httpx/_transports/mock.py", line 24, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 428, in _respond
httpx.ConnectError: refused
',NULL,NULL,NULL,NULL,'site.py:80',0,NULL,'01a283dfa17575c7b3776b2ad3d426ff');
INSERT INTO "landed_attempts" VALUES('01a283df9e0074edbd5d3e69317d37f6',3,1797508801767604,1797508801767612,'vm/32086/d5b84b','not_sent',NULL,NULL,NULL,'ConnectError: refused','Traceback (most recent call last):
  File "/app/tests/db/releases/v0_7_0/site.py", line 80, in charge
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 1144, in post
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 825, in request
  File "/app/src/landed/effects/call/client.py", line 205, in _send
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 914, in send
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 942, in _send_handling_auth
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 979, in _send_handling_redirects
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 1014, in _send_single_request
  File "/app/src/landed/effects/call/client.py", line 59, in handle_request
  File "/app/src/landed/http/transport.py", line 459, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 487, in handle_request
  File "/app/.venv/lib/python3.15/site-packages/httpx/_transports/mock.py", line 24, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 428, in _respond
httpx.ConnectError: refused
',NULL,NULL,NULL,NULL,'site.py:80',0,NULL,'01a283dfa4e774aa83838e4f15330970');
INSERT INTO "landed_attempts" VALUES('01a283df9e0074edbd5d3e69317d37f6',4,1797508802853612,1797508802853620,'vm/32086/d5b84b','not_sent',NULL,NULL,NULL,'ConnectError: refused','Traceback (most recent call last):
  File "/app/tests/db/releases/v0_7_0/site.py", line 80, in charge
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 1144, in post
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 825, in request
  File "/app/src/landed/effects/call/client.py", line 205, in _send
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 914, in send
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 942, in _send_handling_auth
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 979, in _send_handling_redirects
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 1014, in _send_single_request
  File "/app/src/landed/effects/call/client.py", line 59, in handle_request
  File "/app/src/landed/http/transport.py", line 459, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 487, in handle_request
  File "/app/.venv/lib/python3.15/site-packages/httpx/_transports/mock.py", line 24, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 428, in _respond
httpx.ConnectError: refused
',NULL,NULL,NULL,NULL,'site.py:80',0,NULL,'01a283dfa925720cb0663d00370aa28e');
INSERT INTO "landed_attempts" VALUES('01a283df9e0074edbd5d3e69317d37f6',5,1797508806929901,1797508806929909,'vm/32086/d5b84b','not_sent',NULL,NULL,NULL,'ConnectError: refused','Traceback (most recent call last):
  File "/app/tests/db/releases/v0_7_0/site.py", line 80, in charge
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 1144, in post
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 825, in request
  File "/app/src/landed/effects/call/client.py", line 205, in _send
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 914, in send
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 942, in _send_handling_auth
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 979, in _send_handling_redirects
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 1014, in _send_single_request
  File "/app/src/landed/effects/call/client.py", line 59, in handle_request
  File "/app/src/landed/http/transport.py", line 459, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 487, in handle_request
  File "/app/.venv/lib/python3.15/site-packages/httpx/_transports/mock.py", line 24, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 428, in _respond
httpx.ConnectError: refused
',NULL,NULL,NULL,NULL,'site.py:80',0,NULL,'01a283dfb9117046a54f6a62bb87941b');
INSERT INTO "landed_attempts" VALUES('01a283df9e0074edbd5d3e69317d37f6',6,1797508820852560,1797508820852568,'vm/32086/d5b84b','not_sent',NULL,NULL,NULL,'ConnectError: refused','Traceback (most recent call last):
  File "/app/tests/db/releases/v0_7_0/site.py", line 80, in charge
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 1144, in post
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 825, in request
  File "/app/src/landed/effects/call/client.py", line 205, in _send
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 914, in send
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 942, in _send_handling_auth
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 979, in _send_handling_redirects
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 1014, in _send_single_request
  File "/app/src/landed/effects/call/client.py", line 59, in handle_request
  File "/app/src/landed/http/transport.py", line 459, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 487, in handle_request
  File "/app/.venv/lib/python3.15/site-packages/httpx/_transports/mock.py", line 24, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 428, in _respond
httpx.ConnectError: refused
',NULL,NULL,NULL,NULL,'site.py:80',0,NULL,'01a283dfef7475f386f7353429d46cf7');
INSERT INTO "landed_attempts" VALUES('01a283df9e0074edbd5d3e69317d37f6',7,1797508832866736,1797508832866744,'vm/32086/d5b84b','not_sent',NULL,NULL,NULL,'ConnectError: refused','Traceback (most recent call last):
  File "/app/tests/db/releases/v0_7_0/site.py", line 80, in charge
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 1144, in post
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 825, in request
  File "/app/src/landed/effects/call/client.py", line 205, in _send
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 914, in send
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 942, in _send_handling_auth
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 979, in _send_handling_redirects
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 1014, in _send_single_request
  File "/app/src/landed/effects/call/client.py", line 59, in handle_request
  File "/app/src/landed/http/transport.py", line 459, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 487, in handle_request
  File "/app/.venv/lib/python3.15/site-packages/httpx/_transports/mock.py", line 24, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 428, in _respond
httpx.ConnectError: refused
',NULL,NULL,NULL,NULL,'site.py:80',0,NULL,'01a283e01e627271b6b2a885498340d6');
INSERT INTO "landed_attempts" VALUES('01a283df9e0074edbd5d3e69317d37f6',8,1797508847526212,1797508847526220,'vm/32086/d5b84b','not_sent',NULL,NULL,NULL,'ConnectError: refused','Traceback (most recent call last):
  File "/app/tests/db/releases/v0_7_0/site.py", line 80, in charge
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 1144, in post
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 825, in request
  File "/app/src/landed/effects/call/client.py", line 205, in _send
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 914, in send
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 942, in _send_handling_auth
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 979, in _send_handling_redirects
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 1014, in _send_single_request
  File "/app/src/landed/effects/call/client.py", line 59, in handle_request
  File "/app/src/landed/http/transport.py", line 459, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 487, in handle_request
  File "/app/.venv/lib/python3.15/site-packages/httpx/_transports/mock.py", line 24, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 428, in _respond
httpx.ConnectError: refused
',NULL,NULL,NULL,NULL,'site.py:80',0,NULL,'01a283e057a674289a579f4d3a2ae787');
INSERT INTO "landed_attempts" VALUES('01a283df9e0074edbd5d3e69317d37f6',9,1797508866282611,1797508866282619,'vm/32086/d5b84b','not_sent',NULL,NULL,NULL,'ConnectError: refused','Traceback (most recent call last):
  File "/app/tests/db/releases/v0_7_0/site.py", line 80, in charge
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 1144, in post
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 825, in request
  File "/app/src/landed/effects/call/client.py", line 205, in _send
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 914, in send
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 942, in _send_handling_auth
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 979, in _send_handling_redirects
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 1014, in _send_single_request
  File "/app/src/landed/effects/call/client.py", line 59, in handle_request
  File "/app/src/landed/http/transport.py", line 459, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 487, in handle_request
  File "/app/.venv/lib/python3.15/site-packages/httpx/_transports/mock.py", line 24, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 428, in _respond
httpx.ConnectError: refused
',NULL,NULL,NULL,NULL,'site.py:80',0,NULL,'01a283e0a0ea74efbe25a13cd2e43a3a');
INSERT INTO "landed_attempts" VALUES('01a283df9e0074edbd5d3e69317d37f6',10,1797509080870638,1797509080870646,'vm/32086/d5b84b','not_sent',NULL,NULL,NULL,'ConnectError: refused','Traceback (most recent call last):
  File "/app/tests/db/releases/v0_7_0/site.py", line 80, in charge
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 1144, in post
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 825, in request
  File "/app/src/landed/effects/call/client.py", line 205, in _send
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 914, in send
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 942, in _send_handling_auth
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 979, in _send_handling_redirects
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 1014, in _send_single_request
  File "/app/src/landed/effects/call/client.py", line 59, in handle_request
  File "/app/src/landed/http/transport.py", line 459, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 487, in handle_request
  File "/app/.venv/lib/python3.15/site-packages/httpx/_transports/mock.py", line 24, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 428, in _respond
httpx.ConnectError: refused
',NULL,NULL,NULL,NULL,'site.py:80',0,NULL,'01a283e3e726748d947e474baf05cfe9');
INSERT INTO "landed_attempts" VALUES('01a283df9e0074edbd5d3e69317d37f6',11,1797509366788593,1797509366788601,'vm/32086/d5b84b','not_sent',NULL,NULL,NULL,'ConnectError: refused','Traceback (most recent call last):
  File "/app/tests/db/releases/v0_7_0/site.py", line 80, in charge
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 1144, in post
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 825, in request
  File "/app/src/landed/effects/call/client.py", line 205, in _send
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 914, in send
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 942, in _send_handling_auth
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 979, in _send_handling_redirects
  File "/app/.venv/lib/python3.15/site-packages/httpx/_client.py", line 1014, in _send_single_request
  File "/app/src/landed/effects/call/client.py", line 59, in handle_request
  File "/app/src/landed/http/transport.py", line 459, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 487, in handle_request
  File "/app/.venv/lib/python3.15/site-packages/httpx/_transports/mock.py", line 24, in handle_request
  File "/app/src/landed/testing/app_harness.py", line 428, in _respond
httpx.ConnectError: refused
',NULL,NULL,NULL,NULL,'site.py:80',0,NULL,'01a283e8440475a991380087fc27cb24');
INSERT INTO "landed_attempts" VALUES('01a283e8c5c076349e5890c7a40a6432',1,1797509400000176,1797509400000183,'vm/32086/d5b84b','failed',NULL,NULL,NULL,'Retry: The function asked to run again with after=1:00:00.','Traceback (most recent call last):
  File "/app/tests/db/releases/v0_7_0/site.py", line 69, in send
landed.Retry: The function asked to run again with after=1:00:00.
',NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "landed_attempts" VALUES('01a283e8c5c076349e5cf1c648c36ac9',1,1797509400000250,1797509400000254,'vm/32086/d5b84b','failed',NULL,NULL,NULL,'KeyError: 6','Traceback (most recent call last):
  File "/app/tests/db/releases/v0_7_0/site.py", line 86, in fax
KeyError: 6
',NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
INSERT INTO "landed_attempts" VALUES('01a283e8c5c076349e6bc4da5a50ad15',1,1797509400000497,1797509400000503,'vm/32086/d5b84b','success',NULL,'200',X'8A2AEB0859EE865639FFACAFBF9C860476247FA464D89B52A58E155F0B70A9F5',NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,'01a283e8c5c076349e6e57f9cb0c5d73');
INSERT INTO "landed_attempts" VALUES('01a283e8c5c076349e606284a878a387',1,1797509400000546,1797509400000552,'vm/32086/d5b84b','accepted',NULL,'200',X'01A8D9C8544CAD0D3E6A4F692A2FB7CF405A329712F3FCDC65ED776081A41403',NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,'01a283e8c5c076349e6ef397f3433368');
INSERT INTO "landed_attempts" VALUES('01a283e8c5c076349e6cb22fc3787c21',1,1797509400000688,1797509400000694,'vm/32086/d5b84b','success',NULL,'200',X'8AB49AF4A09150781D1F8ACD96E396E16C037498D51D1669D2A359F555726DC8',NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,'01a283e8c5c076349e7332344c1db622');
INSERT INTO "landed_attempts" VALUES('01a283e8c5c076349e76bbc220a7e779',1,1797509400000845,1797509400000851,'vm/32086/d5b84b','rejected','POST /parcels/***','422',X'F51CB92038556A36493DF9A164E50466D53BBDD43762519CF36AE461F3AF6B78',NULL,'Traceback (most recent call last):
  File "/app/tests/db/releases/v0_7_0/site.py", line 133, in ship
tests.db.releases.v0_7_0.site.UndeliverableError: undeliverable
',NULL,NULL,NULL,NULL,'site.py:133',0,NULL,'01a283e8c5c076349e77cbee2f9fce3a');
INSERT INTO "landed_attempts" VALUES('01a283e8c5c1704fb2cb470816e9e8d8',1,1797509400001325,1797509400001331,'vm/32086/d5b84b','accepted',NULL,'200',X'BBB242E6F8FCC025F2F919FE92F936E4DD52396DCCEDBA285EEC878FE68392FE',NULL,NULL,NULL,NULL,NULL,NULL,NULL,0,NULL,'01a283e8c5c1704fb2cb847776399a8c');
INSERT INTO "landed_attempts" VALUES('01a283e8c5c1704fb2d397595201c636',1,1797509400001749,1797509400001762,'vm/32086/d5b84b','failed',NULL,NULL,NULL,'ZeroDivisionError: ','Traceback (most recent call last):
  File "/app/tests/db/releases/v0_7_0/site.py", line 175, in checkout
ZeroDivisionError
',NULL,NULL,NULL,NULL,NULL,0,NULL,NULL);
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
INSERT INTO "landed_contracts" VALUES(X'90B8854BBB67A7C4B0649B93A50846FFD341EDAE40B69E4A167C493F587B7340','01a283df9e0074edbd5b6dc12a02e794','model',X'7B22616D62696775697479223A226D616E75616C222C22616D626967756974795F726561736F6E223A22616E206F70657261746F722064656369646573207768656E206E6F207265747279206F72206C6F6F6B75702069732073616665222C22636F6E63757272656E6379223A6E756C6C2C22657870697279223A6E756C6C2C2266656E6365223A6E756C6C2C226B6579223A6E756C6C2C226C6F6F6B7570223A6E756C6C2C226D61785F617474656D707473223A32302C226D61785F73656E6473223A6E756C6C2C22726174655F6C696D6974223A6E756C6C2C2272657472795F77696E646F77223A38363430302C22736F75726365223A22222C227374617475736573223A7B226163636570746564223A5B5D2C22676F6E65223A5B5D2C22696E5F666C69676874223A5B5D2C2269735F737563636573735F64757261626C65223A747275652C226B65795F636F6E666C696374223A5B5D2C226E6F745F6578656375746564223A5B3430312C3430332C3430372C3432352C3432395D2C2272656A656374696F6E73223A5B3430302C3430322C3430342C3430352C3430362C3430392C3431302C3431312C3431322C3431332C3431342C3431352C3431362C3431372C3431382C3431392C3432302C3432312C3432322C3432332C3432342C3432362C3432372C3432382C3433302C3433312C3433322C3433332C3433342C3433352C3433362C3433372C3433382C3433392C3434302C3434312C3434322C3434332C3434342C3434352C3434362C3434372C3434382C3434392C3435302C3435312C3435322C3435332C3435342C3435352C3435362C3435372C3435382C3435392C3436302C3436312C3436322C3436332C3436342C3436352C3436362C3436372C3436382C3436392C3437302C3437312C3437322C3437332C3437342C3437352C3437362C3437372C3437382C3437392C3438302C3438312C3438322C3438332C3438342C3438352C3438362C3438372C3438382C3438392C3439302C3439312C3439322C3439332C3439342C3439352C3439362C3439372C3439382C3439395D2C2273756363657373223A5B3230302C3230312C3230322C3230332C3230342C3230352C3230362C3230372C3230382C3230392C3231302C3231312C3231322C3231332C3231342C3231352C3231362C3231372C3231382C3231392C3232302C3232312C3232322C3232332C3232342C3232352C3232362C3232372C3232382C3232392C3233302C3233312C3233322C3233332C3233342C3233352C3233362C3233372C3233382C3233392C3234302C3234312C3234322C3234332C3234342C3234352C3234362C3234372C3234382C3234392C3235302C3235312C3235322C3235332C3235342C3235352C3235362C3235372C3235382C3235392C3236302C3236312C3236322C3236332C3236342C3236352C3236362C3236372C3236382C3236392C3237302C3237312C3237322C3237332C3237342C3237352C3237362C3237372C3237382C3237392C3238302C3238312C3238322C3238332C3238342C3238352C3238362C3238372C3238382C3238392C3239302C3239312C3239322C3239332C3239342C3239352C3239362C3239372C3239382C3239395D7D2C2273746F7265735F6572726F7273223A6E756C6C2C2274696D656F7574223A33302C22746F6D6273746F6E65223A6E756C6C7D',1797508800000015);
INSERT INTO "landed_contracts" VALUES(X'9C09717F9F094298DD8E9E4376D6BE10C60817F4AE8EBA06EE43489850041B18','01a283df9e0074edbd5b959621058404','stripe',X'7B22616D62696775697479223A226D616E75616C222C22616D626967756974795F726561736F6E223A22222C22636F6E63757272656E6379223A6E756C6C2C22657870697279223A6E756C6C2C2266656E6365223A6E756C6C2C226B6579223A7B22666F726D6174223A227B6B65797D222C22686561646572223A224964656D706F74656E63792D4B6579222C226D61785F6C656E677468223A3235352C227061796C6F61645F657175616C697479223A2272656A656374735F646966666572656E6365222C22726574656E74696F6E223A38363430302C2273616D655F6B6579223A227265706C6179735F66697273745F726573756C74222C2273636F7065223A226163636F756E74227D2C226C6F6F6B7570223A6E756C6C2C226D61785F617474656D707473223A32302C226D61785F73656E6473223A6E756C6C2C22726174655F6C696D6974223A6E756C6C2C2272657472795F77696E646F77223A34333230302C22736F75726365223A22646F63732E7374726970652E636F6D2F6170692F6964656D706F74656E745F726571756573747320616E64202F6572726F7273222C227374617475736573223A7B226163636570746564223A5B5D2C22676F6E65223A5B5D2C22696E5F666C69676874223A5B3430395D2C2269735F737563636573735F64757261626C65223A747275652C226B65795F636F6E666C696374223A5B5D2C226E6F745F6578656375746564223A5B3430312C3430332C3432395D2C2272656A656374696F6E73223A5B3430302C3430322C3430345D2C2273756363657373223A5B3230305D7D2C2273746F7265735F6572726F7273223A2261667465725F657865637574696F6E5F626567616E222C2274696D656F7574223A33302C22746F6D6273746F6E65223A6E756C6C7D',1797508800000021);
INSERT INTO "landed_contracts" VALUES(X'AA1B15BFDBE8984BDB0FCE96B38CDDC568B542D3A9120C2452F34E02F64C04A4','01a283df9e0074edbd5bada84c97345a','carrier',X'7B22616D62696775697479223A226D616E75616C222C22616D626967756974795F726561736F6E223A22616E206F70657261746F722064656369646573207768656E206E6F207265747279206F72206C6F6F6B75702069732073616665222C22636F6E63757272656E6379223A6E756C6C2C22657870697279223A6E756C6C2C2266656E6365223A6E756C6C2C226B6579223A6E756C6C2C226C6F6F6B7570223A7B22616273656E6365223A226E6F6E65222C226C6167223A6E756C6C2C22717569657363656E6365223A6E756C6C7D2C226D61785F617474656D707473223A32302C226D61785F73656E6473223A6E756C6C2C22726174655F6C696D6974223A6E756C6C2C2272657472795F77696E646F77223A38363430302C22736F75726365223A22222C227374617475736573223A7B226163636570746564223A5B5D2C22676F6E65223A5B5D2C22696E5F666C69676874223A5B5D2C2269735F737563636573735F64757261626C65223A747275652C226B65795F636F6E666C696374223A5B5D2C226E6F745F6578656375746564223A5B3430312C3430332C3430372C3432352C3432395D2C2272656A656374696F6E73223A5B3430302C3430322C3430342C3430352C3430362C3430392C3431302C3431312C3431322C3431332C3431342C3431352C3431362C3431372C3431382C3431392C3432302C3432312C3432322C3432332C3432342C3432362C3432372C3432382C3433302C3433312C3433322C3433332C3433342C3433352C3433362C3433372C3433382C3433392C3434302C3434312C3434322C3434332C3434342C3434352C3434362C3434372C3434382C3434392C3435302C3435312C3435322C3435332C3435342C3435352C3435362C3435372C3435382C3435392C3436302C3436312C3436322C3436332C3436342C3436352C3436362C3436372C3436382C3436392C3437302C3437312C3437322C3437332C3437342C3437352C3437362C3437372C3437382C3437392C3438302C3438312C3438322C3438332C3438342C3438352C3438362C3438372C3438382C3438392C3439302C3439312C3439322C3439332C3439342C3439352C3439362C3439372C3439382C3439395D2C2273756363657373223A5B3230302C3230312C3230322C3230332C3230342C3230352C3230362C3230372C3230382C3230392C3231302C3231312C3231322C3231332C3231342C3231352C3231362C3231372C3231382C3231392C3232302C3232312C3232322C3232332C3232342C3232352C3232362C3232372C3232382C3232392C3233302C3233312C3233322C3233332C3233342C3233352C3233362C3233372C3233382C3233392C3234302C3234312C3234322C3234332C3234342C3234352C3234362C3234372C3234382C3234392C3235302C3235312C3235322C3235332C3235342C3235352C3235362C3235372C3235382C3235392C3236302C3236312C3236322C3236332C3236342C3236352C3236362C3236372C3236382C3236392C3237302C3237312C3237322C3237332C3237342C3237352C3237362C3237372C3237382C3237392C3238302C3238312C3238322C3238332C3238342C3238352C3238362C3238372C3238382C3238392C3239302C3239312C3239322C3239332C3239342C3239352C3239362C3239372C3239382C3239395D7D2C2273746F7265735F6572726F7273223A6E756C6C2C2274696D656F7574223A33302C22746F6D6273746F6E65223A6E756C6C7D',1797508800000025);
CREATE TABLE landed_effect_causes (
    effect_id CHAR(32) NOT NULL,
    cause_kind TEXT NOT NULL,
    cause_id TEXT NOT NULL,
    function TEXT,
    requested_at BIGINT NOT NULL,
    origin TEXT DEFAULT 'live' NOT NULL,
    PRIMARY KEY (effect_id, cause_kind, cause_id)
);
INSERT INTO "landed_effect_causes" VALUES('01a283df9e0074edbd5d08e15a9166ad','local','01a283df-9e00-74ed-bd5c-7b41c85a6ccf',NULL,1797508800000042,'live');
INSERT INTO "landed_effect_causes" VALUES('01a283df9e0074edbd5d3e69317d37f6','local','01a283df-9e00-74ed-bd5d-1c9630d42c85',NULL,1797508800000050,'live');
INSERT INTO "landed_effect_causes" VALUES('01a283e8c5c076349e606284a878a387','local','01a283e8-c5c0-7634-9e5f-9161ea81defe',NULL,1797509400000340,'live');
INSERT INTO "landed_effect_causes" VALUES('01a283e8c5c076349e6bc4da5a50ad15','flow','a1749107-328d-7511-fb71-58f9833e368c','checkout',1797509400000419,'live');
INSERT INTO "landed_effect_causes" VALUES('01a283e8c5c076349e6cb22fc3787c21','flow','a1749107-328d-7511-fb71-58f9833e368c','checkout',1797509400000426,'live');
INSERT INTO "landed_effect_causes" VALUES('01a283e8c5c076349e6bc4da5a50ad15','flow','2ef0f776-e915-cd46-7cad-e28f79c4f344','checkout',1797509400000447,'live');
INSERT INTO "landed_effect_causes" VALUES('01a283e8c5c076349e6cb22fc3787c21','flow','2ef0f776-e915-cd46-7cad-e28f79c4f344','checkout',1797509400000458,'live');
INSERT INTO "landed_effect_causes" VALUES('01a283e8c5c076349e6bc4da5a50ad15','flow','48c456ce-e9ed-34e5-e929-e4d323ecb0b7','checkout',1797509400000605,'live');
INSERT INTO "landed_effect_causes" VALUES('01a283e8c5c076349e6cb22fc3787c21','flow','48c456ce-e9ed-34e5-e929-e4d323ecb0b7','checkout',1797509400000615,'live');
INSERT INTO "landed_effect_causes" VALUES('01a283e8c5c076349e6bc4da5a50ad15','flow','60475afc-62f5-4214-8e53-576a4153bdfa','checkout',1797509400000639,'live');
INSERT INTO "landed_effect_causes" VALUES('01a283e8c5c076349e6cb22fc3787c21','flow','60475afc-62f5-4214-8e53-576a4153bdfa','checkout',1797509400000649,'live');
INSERT INTO "landed_effect_causes" VALUES('01a283e8c5c076349e76bbc220a7e779','flow','a1749107-328d-7511-fb71-58f9833e368c','checkout',1797509400000783,'live');
INSERT INTO "landed_effect_causes" VALUES('01a283e8c5c076349e76bbc220a7e779','flow','2ef0f776-e915-cd46-7cad-e28f79c4f344','checkout',1797509400000806,'live');
INSERT INTO "landed_effect_causes" VALUES('01a283e8c5c076349e76bbc220a7e779','flow','60475afc-62f5-4214-8e53-576a4153bdfa','checkout',1797509400000937,'live');
INSERT INTO "landed_effect_causes" VALUES('01a283e8c5c076349e76bbc220a7e779','flow','48c456ce-e9ed-34e5-e929-e4d323ecb0b7','checkout',1797509400001054,'live');
INSERT INTO "landed_effect_causes" VALUES('01a283e8c5c1704fb2cb470816e9e8d8','flow','29167279-879f-f4fb-12d3-7ab515f383b0','pickup',1797509400001289,'live');
INSERT INTO "landed_effect_causes" VALUES('01a283e8c5c076349e6bc4da5a50ad15','flow','f26db89c-2f1d-e3c6-9d2b-66c5196bd72d','checkout',1797509400001555,'live');
INSERT INTO "landed_effect_causes" VALUES('01a283e8c5c076349e6cb22fc3787c21','flow','f26db89c-2f1d-e3c6-9d2b-66c5196bd72d','checkout',1797509400001565,'live');
INSERT INTO "landed_effect_causes" VALUES('01a283e8c5c076349e76bbc220a7e779','flow','f26db89c-2f1d-e3c6-9d2b-66c5196bd72d','checkout',1797509400001662,'live');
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
    result BLOB, is_awaited BOOLEAN DEFAULT 0 NOT NULL,
    PRIMARY KEY (effect_id),
    CONSTRAINT landed_effects_key UNIQUE (idempotency_key),
    CONSTRAINT landed_effects_state CHECK (state IN ('pending','sending','retry','accepted','unknown','parked','confirmed','rejected','fenced','cancelled'))
);
INSERT INTO "landed_effects" VALUES('01a283df9e0074edbd5d08e15a9166ad','model','generate','2',X'7B22616E73776572223A327D','jcs-1',X'6A0DF95D156DFE030F41A3F266F157753D02C9EB9AC1BA5C4D08B1A4FBB0AA90','bacce87ec36180339b574408eec0c508',NULL,NULL,X'90B8854BBB67A7C4B0649B93A50846FFD341EDAE40B69E4A167C493F587B7340',NULL,NULL,NULL,NULL,'confirmed',NULL,'proven',1,NULL,NULL,1797508800000146,1797508800000146,1797508800000146,1797508830000146,NULL,NULL,0,0,0,0,0,200,0,0,NULL,NULL,NULL,NULL,'live',1797508800000040,1797508800000154,0,NULL,X'7B226C616E6465645F6F6D6974746564223A227468652072657475726E2076616C7565206973206E6F74204A534F4E3A20547970654572726F723A20412076616C7565206F662074797065206F626A6563742063616E6E6F742062652073746F726564206173204A534F4E2E227D',0);
INSERT INTO "landed_effects" VALUES('01a283df9e0074edbd5d3e69317d37f6','bank','charge','3',X'7B226F72646572223A337D','jcs-1',X'3ED7B7546D2E4889E9C936B0BE1DC2A275E371103590341B9381E29F575CA386','e2c6a28bb64d8ca6b7bf5e76ea07cd4f',NULL,NULL,X'90B8854BBB67A7C4B0649B93A50846FFD341EDAE40B69E4A167C493F587B7340',NULL,NULL,NULL,NULL,'retry',NULL,NULL,11,NULL,NULL,1797508800000098,1797509366788593,NULL,1797509396788593,NULL,NULL,0,0,0,0,0,NULL,0,0,NULL,NULL,NULL,NULL,'live',1797508800000048,NULL,0,NULL,NULL,0);
INSERT INTO "landed_effects" VALUES('01a283e8c5c076349e606284a878a387','stripe','debit','7',X'7B226F72646572223A377D','jcs-1',X'AF160BA10B69C2266BEA29D28AC9C45FB2666D294DBDC4DF531E3D954909BDFC','07a033b61ea889f9bf4ce16928095fb0',NULL,NULL,X'9C09717F9F094298DD8E9E4376D6BE10C60817F4AE8EBA06EE43489850041B18',NULL,NULL,NULL,NULL,'accepted','tracked',NULL,1,NULL,NULL,1797509400000546,1797509400000546,1797509400000546,1797509430000546,NULL,NULL,0,0,0,0,0,NULL,0,0,NULL,NULL,NULL,NULL,'live',1797509400000338,NULL,0,NULL,X'006C616E6465645F747261636B65647B2270617468223A222F76312F7061796D656E745F696E74656E74732F70695F31222C2268656164657273223A7B7D2C22757064617465735F76616C7565223A747275652C22737461747573223A2270726F63657373696E67222C2269735F72656A656374696F6E223A66616C73657D0A7B226964223A2270695F31222C226F626A656374223A227061796D656E745F696E74656E74222C22737461747573223A2270726F63657373696E67227D',0);
INSERT INTO "landed_effects" VALUES('01a283e8c5c076349e6bc4da5a50ad15','carrier','ship','1',X'7B2270617263656C223A317D','jcs-1',X'E7F6DD3F98FFF2C087B542E5A31B1D11BD11D6D66834947B04F013E84D6E51E3','cc377ad2c8238191a448ee5e6897b80c',NULL,1797509400000347,X'90B8854BBB67A7C4B0649B93A50846FFD341EDAE40B69E4A167C493F587B7340',NULL,NULL,NULL,NULL,'confirmed',NULL,'proven',1,NULL,NULL,1797509400000497,1797509400000497,1797509400000497,1797509430000497,NULL,NULL,0,0,0,0,0,200,0,0,NULL,NULL,NULL,NULL,'live',1797509400000417,1797509400000505,0,NULL,X'226C6162656C203122',1);
INSERT INTO "landed_effects" VALUES('01a283e8c5c076349e6cb22fc3787c21','carrier','ship','2',X'7B2270617263656C223A327D','jcs-1',X'D18AD7C8CDC7D686925E88AD7A339EA0D44E785FDEAFD434DDDBAA5D071DEDBC','c608a4e91772882c8aa71f0bfbd47dcb',NULL,1797509400000347,X'90B8854BBB67A7C4B0649B93A50846FFD341EDAE40B69E4A167C493F587B7340',NULL,NULL,NULL,NULL,'confirmed',NULL,'proven',1,NULL,NULL,1797509400000688,1797509400000688,1797509400000688,1797509430000688,NULL,NULL,0,0,0,0,0,200,0,0,NULL,NULL,NULL,NULL,'live',1797509400000424,1797509400000696,0,NULL,X'226C6162656C203222',1);
INSERT INTO "landed_effects" VALUES('01a283e8c5c076349e76bbc220a7e779','carrier','ship','3',X'7B2270617263656C223A337D','jcs-1',X'3197AD9FD577997B243D6FEAE0929D3B19176D474D41D5E06418DE1B87915AA7','4f606ff44ee3871988a7ca3e821723d0',NULL,1797509400000497,X'90B8854BBB67A7C4B0649B93A50846FFD341EDAE40B69E4A167C493F587B7340',NULL,NULL,NULL,NULL,'rejected',NULL,'proven',1,NULL,NULL,1797509400000845,1797509400000845,1797509400000845,1797509430000845,NULL,NULL,0,0,0,0,0,422,0,0,NULL,NULL,NULL,NULL,'live',1797509400000781,1797509400000853,0,NULL,X'006C616E6465645F7261697365647B22737562636C617373223A202274657374732E64622E72656C65617365732E76305F375F302E736974653A556E64656C6976657261626C654572726F72222C202261747472696275746573223A207B22636F756E747279223A20224E4F227D7D0A7B2274797065223A2275726E3A6C616E6465643A70726F626C656D3A756E64656C6976657261626C65222C227469746C65223A22756E64656C6976657261626C65222C22737461747573223A3430392C2264657461696C223A22222C22636F6465223A22756E64656C6976657261626C65227D',1);
INSERT INTO "landed_effects" VALUES('01a283e8c5c1704fb2cb470816e9e8d8','carrier','collect','1',X'7B2270617263656C223A317D','jcs-1',X'E7F6DD3F98FFF2C087B542E5A31B1D11BD11D6D66834947B04F013E84D6E51E3','b251732af91b82be85e03e192f09b892',NULL,1797509400000845,X'AA1B15BFDBE8984BDB0FCE96B38CDDC568B542D3A9120C2452F34E02F64C04A4',NULL,NULL,NULL,NULL,'accepted',NULL,NULL,1,NULL,NULL,1797509400001325,1797509400001325,1797509400001325,1797509430001325,NULL,NULL,0,0,0,0,0,NULL,0,0,NULL,NULL,NULL,NULL,'live',1797509400001287,NULL,0,NULL,X'7B226964223A2263227D',1);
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
    lost_workers BIGINT DEFAULT 0 NOT NULL, enqueued_by CHAR(32), done_token CHAR(32),
    PRIMARY KEY (task_id),
    CONSTRAINT landed_finished_tasks_key UNIQUE (kind, function, "key"),
    CONSTRAINT landed_finished_tasks_kind CHECK (kind IN ('job','handler','done','message','alert')),
    CONSTRAINT landed_finished_tasks_state CHECK (state IN ('done','cancelled'))
);
INSERT INTO "landed_finished_tasks" VALUES('01a283e8c5c076349e5a58e72358063b',1797509400000197,NULL,NULL,0,1,'01a283e8c5c076349e5996ce0f5588c9','handler','shopify.count_stock/inventory_levels/update','01a283e8-c5c0-7634-9e59-96ce0f5588c9','inventory_levels/update',NULL,NULL,NULL,'4d7fdc6dcd0f0a37','live',NULL,'done',1797509400000241,NULL,NULL,0,NULL,'01a283e8c5c076349e5de9cb12b8b28e');
INSERT INTO "landed_finished_tasks" VALUES('01a283e8c5c076349e5c9030d8f5a591',1797509400000212,NULL,NULL,0,1,'01a283e8c5c076349e5bd932f46dd49d','handler','shopify.count_stock/inventory_levels/update','01a283e8-c5c0-7634-9e5b-d932f46dd49d','inventory_levels/update',NULL,NULL,NULL,'d28c75bec8f85762','live',NULL,'done',1797509400000246,NULL,NULL,0,NULL,'01a283e8c5c076349e5de9cb12b8b28e');
INSERT INTO "landed_finished_tasks" VALUES('01a283e8c5c076349e621819b6e981f5',1797509400000349,NULL,NULL,0,NULL,'a1749107328d7511fb7158f9833e368c','job','checkout','1/01a283e8c5c076349e6138b425f2d232',NULL,X'7B22666C6F77223A2261313734393130372D333238642D373531312D666237312D353866393833336533363863227D',NULL,NULL,NULL,'live',NULL,'done',1797509400000410,NULL,NULL,0,NULL,'01a283e8c5c076349e6b3bb8a3df9c13');
INSERT INTO "landed_finished_tasks" VALUES('01a283e8c5c076349e64343264287bb1',1797509400000356,NULL,NULL,0,NULL,'2ef0f776e915cd467cade28f79c4f344','job','checkout','2/01a283e8c5c076349e636effada82c9a',NULL,X'7B22666C6F77223A2232656630663737362D653931352D636434362D376361642D653238663739633466333434227D',NULL,NULL,NULL,'live',NULL,'done',1797509400000437,NULL,NULL,0,NULL,'01a283e8c5c076349e6b3bb8a3df9c13');
INSERT INTO "landed_finished_tasks" VALUES('01a283e8c5c076349e6529eab5089d2c',1797509400000363,NULL,NULL,0,NULL,'48c456cee9ed34e5e929e4d323ecb0b7','job','checkout','4/01a283e8c5c076349e64e488c3fa1fba',NULL,X'7B22666C6F77223A2234386334353663652D653965642D333465352D653932392D653464333233656362306237227D',NULL,NULL,NULL,'live',NULL,'done',1797509400000595,NULL,NULL,0,NULL,'01a283e8c5c076349e6f47cf6f9dda2a');
INSERT INTO "landed_finished_tasks" VALUES('01a283e8c5c076349e66a55c4476cbec',1797509400000370,NULL,NULL,0,NULL,'60475afc62f542148e53576a4153bdfa','job','checkout','5/01a283e8c5c076349e666b0f47720980',NULL,X'7B22666C6F77223A2236303437356166632D363266352D343231342D386535332D353736613431353362646661227D',NULL,NULL,NULL,'live',NULL,'done',1797509400000629,NULL,NULL,0,NULL,'01a283e8c5c076349e6f47cf6f9dda2a');
INSERT INTO "landed_finished_tasks" VALUES('01a283e8c5c076349e6846239d4053d3',1797509400000377,NULL,NULL,0,NULL,'a1749107328d7511fb7158f9833e368c','job','checkout','1/01a283e8c5c076349e6811a158a07655',NULL,X'7B22666C6F77223A2261313734393130372D333238642D373531312D666237312D353866393833336533363863227D',NULL,NULL,NULL,'live',NULL,'done',1797509400000772,NULL,NULL,0,NULL,'01a283e8c5c076349e76b7f6886dbfb2');
INSERT INTO "landed_finished_tasks" VALUES('01a283e8c5c076349e697238fc443e29',1797509400000384,NULL,NULL,0,NULL,'2ef0f776e915cd467cade28f79c4f344','job','checkout','2/01a283e8c5c076349e68d08f09fdbb99',NULL,X'7B22666C6F77223A2232656630663737362D653931352D636434362D376361642D653238663739633466333434227D',NULL,NULL,NULL,'live',NULL,'done',1797509400000794,NULL,NULL,0,NULL,'01a283e8c5c076349e76b7f6886dbfb2');
INSERT INTO "landed_finished_tasks" VALUES('01a283e8c5c076349e6b2ab471c1e49d',1797509400000391,NULL,NULL,0,NULL,'60475afc62f542148e53576a4153bdfa','job','checkout','5/01a283e8c5c076349e6b290085fe4a77',NULL,X'7B22666C6F77223A2236303437356166632D363266352D343231342D386535332D353736613431353362646661227D',NULL,NULL,NULL,'live',NULL,'done',1797509400000925,NULL,NULL,0,NULL,'01a283e8c5c076349e79fdc161657942');
INSERT INTO "landed_finished_tasks" VALUES('01a283e8c5c076349e74efe481e7ec52',1797509400000715,NULL,NULL,0,NULL,'2ef0f776e915cd467cade28f79c4f344','job','checkout','2/01a283e8c5c076349e735a77005d39c2',NULL,X'7B22666C6F77223A2232656630663737362D653931352D636434362D376361642D653238663739633466333434227D',NULL,NULL,NULL,'live',NULL,'done',1797509400000956,NULL,NULL,0,NULL,'01a283e8c5c076349e79fdc161657942');
INSERT INTO "landed_finished_tasks" VALUES('01a283e8c5c076349e75602e0337c5dc',1797509400000715,NULL,NULL,0,NULL,'48c456cee9ed34e5e929e4d323ecb0b7','job','checkout','4/01a283e8c5c076349e73fec615e29154',NULL,X'7B22666C6F77223A2234386334353663652D653965642D333465352D653932392D653464333233656362306237227D',NULL,NULL,NULL,'live',NULL,'done',1797509400001042,NULL,NULL,0,NULL,'01a283e8c5c1704fb2c7c6d725b9da05');
INSERT INTO "landed_finished_tasks" VALUES('01a283e8c5c076349e759b3c447e5f81',1797509400000715,NULL,NULL,0,NULL,'60475afc62f542148e53576a4153bdfa','job','checkout','5/01a283e8c5c076349e749b2ac278e2dd',NULL,X'7B22666C6F77223A2236303437356166632D363266352D343231342D386535332D353736613431353362646661227D',NULL,NULL,NULL,'live',NULL,'done',1797509400001073,NULL,NULL,0,NULL,'01a283e8c5c1704fb2c7c6d725b9da05');
INSERT INTO "landed_finished_tasks" VALUES('01a283e8c5c076349e765b1c670838dc',1797509400000715,NULL,NULL,0,NULL,'a1749107328d7511fb7158f9833e368c','job','checkout','1/01a283e8c5c076349e74e094632ec72c',NULL,X'7B22666C6F77223A2261313734393130372D333238642D373531312D666237312D353866393833336533363863227D',NULL,NULL,NULL,'live',NULL,'done',1797509400001159,NULL,NULL,0,NULL,'01a283e8c5c1704fb2c99b4fc20c7803');
INSERT INTO "landed_finished_tasks" VALUES('01a283e8c5c076349e797478e5aeafab',1797509400000868,NULL,NULL,0,NULL,'2ef0f776e915cd467cade28f79c4f344','job','checkout','2/01a283e8c5c076349e78bdd893494613',NULL,X'7B22666C6F77223A2232656630663737362D653931352D636434362D376361642D653238663739633466333434227D',NULL,NULL,NULL,'live',NULL,'done',1797509400001180,NULL,NULL,0,NULL,'01a283e8c5c1704fb2c99b4fc20c7803');
INSERT INTO "landed_finished_tasks" VALUES('01a283e8c5c076349e79bd15de4f3ecd',1797509400000868,NULL,NULL,0,NULL,'a1749107328d7511fb7158f9833e368c','job','checkout','1/01a283e8c5c076349e78d78f4ecefd8b',NULL,X'7B22666C6F77223A2261313734393130372D333238642D373531312D666237312D353866393833336533363863227D',NULL,NULL,NULL,'live',NULL,'done',1797509400001261,NULL,NULL,0,NULL,'01a283e8c5c1704fb2ca4f01466dc71a');
INSERT INTO "landed_finished_tasks" VALUES('01a283e8c5c076349e7b0f65460f1043',1797509400000951,NULL,NULL,0,NULL,'60475afc62f542148e53576a4153bdfa','job','checkout','5/01a283e8c5c076349e7aea52e27edc58',NULL,X'7B22666C6F77223A2236303437356166632D363266352D343231342D386535332D353736613431353362646661227D',NULL,NULL,NULL,'live',NULL,'done',1797509400001270,NULL,NULL,0,NULL,'01a283e8c5c1704fb2ca4f01466dc71a');
INSERT INTO "landed_finished_tasks" VALUES('01a283e8c5c1704fb2c9f71f2fdab5f2',1797509400001171,NULL,NULL,0,NULL,'29167279879ff4fb12d37ab515f383b0','job','pickup','1/01a283e8c5c1704fb2c9c9121f12c29c',NULL,X'7B22666C6F77223A2232393136373237392D383739662D663466622D313264332D376162353135663338336230227D',NULL,NULL,NULL,'live',NULL,'done',1797509400001280,NULL,NULL,0,NULL,'01a283e8c5c1704fb2ca4f01466dc71a');
INSERT INTO "landed_finished_tasks" VALUES('01a283e8c5c1704fb2c969475251c7ee',1797509400001068,NULL,NULL,0,NULL,'48c456cee9ed34e5e929e4d323ecb0b7','job','checkout','4/01a283e8c5c1704fb2c870fc45737440',NULL,X'7B22666C6F77223A2234386334353663652D653965642D333465352D653932392D653464333233656362306237227D',NULL,NULL,NULL,'live',NULL,'done',1797509400001394,NULL,NULL,0,NULL,'01a283e8c5c1704fb2cbb22fd0069526');
INSERT INTO "landed_finished_tasks" VALUES('01a283e8c5c1704fb2ce69cc8be5fa7e',1797509400001526,NULL,NULL,0,NULL,'f26db89c2f1de3c69d2b66c5196bd72d','job','checkout','3/01a283e8c5c1704fb2cdfe5ee29838cd',NULL,X'7B22666C6F77223A2266323664623839632D326631642D653363362D396432622D363663353139366264373264227D',NULL,NULL,NULL,'live',NULL,'done',1797509400001545,NULL,NULL,0,NULL,'01a283e8c5c1704fb2cedc8e94b83489');
INSERT INTO "landed_finished_tasks" VALUES('01a283e8c5c1704fb2d11435daeb330f',1797509400001577,NULL,NULL,0,NULL,'f26db89c2f1de3c69d2b66c5196bd72d','job','checkout','3/01a283e8c5c1704fb2d0fc6499644eba',NULL,X'7B22666C6F77223A2266323664623839632D326631642D653363362D396432622D363663353139366264373264227D',NULL,NULL,NULL,'live',NULL,'done',1797509400001650,NULL,NULL,0,NULL,'01a283e8c5c1704fb2d1c4b524fc0761');
CREATE TABLE landed_flow_calls (
    flow_id CHAR(32) NOT NULL,
    position BIGINT NOT NULL,
    ordinal BIGINT NOT NULL,
    target_id CHAR(32) NOT NULL,
    is_open BOOLEAN NOT NULL,
    needs_value BOOLEAN NOT NULL,
    PRIMARY KEY (flow_id, position, ordinal)
);
INSERT INTO "landed_flow_calls" VALUES('a1749107328d7511fb7158f9833e368c',1,0,'cc377ad2c8238191a448ee5e6897b80c',0,1);
INSERT INTO "landed_flow_calls" VALUES('a1749107328d7511fb7158f9833e368c',1,1,'c608a4e91772882c8aa71f0bfbd47dcb',0,1);
INSERT INTO "landed_flow_calls" VALUES('2ef0f776e915cd467cade28f79c4f344',1,0,'cc377ad2c8238191a448ee5e6897b80c',0,1);
INSERT INTO "landed_flow_calls" VALUES('2ef0f776e915cd467cade28f79c4f344',1,1,'c608a4e91772882c8aa71f0bfbd47dcb',0,1);
INSERT INTO "landed_flow_calls" VALUES('48c456cee9ed34e5e929e4d323ecb0b7',1,0,'cc377ad2c8238191a448ee5e6897b80c',0,1);
INSERT INTO "landed_flow_calls" VALUES('48c456cee9ed34e5e929e4d323ecb0b7',1,1,'c608a4e91772882c8aa71f0bfbd47dcb',0,1);
INSERT INTO "landed_flow_calls" VALUES('60475afc62f542148e53576a4153bdfa',1,0,'cc377ad2c8238191a448ee5e6897b80c',0,1);
INSERT INTO "landed_flow_calls" VALUES('60475afc62f542148e53576a4153bdfa',1,1,'c608a4e91772882c8aa71f0bfbd47dcb',0,1);
INSERT INTO "landed_flow_calls" VALUES('a1749107328d7511fb7158f9833e368c',2,0,'4f606ff44ee3871988a7ca3e821723d0',0,1);
INSERT INTO "landed_flow_calls" VALUES('2ef0f776e915cd467cade28f79c4f344',2,0,'4f606ff44ee3871988a7ca3e821723d0',0,1);
INSERT INTO "landed_flow_calls" VALUES('60475afc62f542148e53576a4153bdfa',2,0,'4f606ff44ee3871988a7ca3e821723d0',0,1);
INSERT INTO "landed_flow_calls" VALUES('48c456cee9ed34e5e929e4d323ecb0b7',2,0,'4f606ff44ee3871988a7ca3e821723d0',0,1);
INSERT INTO "landed_flow_calls" VALUES('a1749107328d7511fb7158f9833e368c',3,0,'29167279879ff4fb12d37ab515f383b0',1,1);
INSERT INTO "landed_flow_calls" VALUES('29167279879ff4fb12d37ab515f383b0',0,0,'b251732af91b82be85e03e192f09b892',1,1);
INSERT INTO "landed_flow_calls" VALUES('f26db89c2f1de3c69d2b66c5196bd72d',1,0,'cc377ad2c8238191a448ee5e6897b80c',0,1);
INSERT INTO "landed_flow_calls" VALUES('f26db89c2f1de3c69d2b66c5196bd72d',1,1,'c608a4e91772882c8aa71f0bfbd47dcb',0,1);
INSERT INTO "landed_flow_calls" VALUES('f26db89c2f1de3c69d2b66c5196bd72d',2,0,'4f606ff44ee3871988a7ca3e821723d0',0,1);
CREATE TABLE landed_flow_signals (
    flow_id CHAR(32) NOT NULL,
    name TEXT NOT NULL,
    sent_at BIGINT NOT NULL,
    triggered_at BIGINT NOT NULL,
    is_late BOOLEAN NOT NULL,
    value_digest BLOB NOT NULL,
    value BLOB,
    PRIMARY KEY (flow_id, name)
);
INSERT INTO "landed_flow_signals" VALUES('a1749107328d7511fb7158f9833e368c','paid',1797509400000375,1797509400000375,0,X'B033D610C854665EB1E88E2748DB4C8E9370DA02EE5695C172DF6D1884EBF415',X'5B7B2276616C7565223A227061796D656E742031227D5D');
INSERT INTO "landed_flow_signals" VALUES('2ef0f776e915cd467cade28f79c4f344','paid',1797509400000382,1797509400000382,0,X'24CB7D37CDA916219C9CC95B202309A8FBF453B943ACEBBD792EE14EA0CED7D3',X'5B7B2276616C7565223A227061796D656E742032227D5D');
INSERT INTO "landed_flow_signals" VALUES('60475afc62f542148e53576a4153bdfa','paid',1797509400000389,1797509400000389,0,X'08325CC410E839FC6BCD439AF37D8B7484C34771033E431532A9A91E642D75CF',X'5B7B2276616C7565223A227061796D656E742035227D5D');
CREATE TABLE landed_flow_steps (
    flow_id CHAR(32) NOT NULL,
    position BIGINT NOT NULL,
    started_at BIGINT NOT NULL,
    finished_at BIGINT,
    triggered_at BIGINT NOT NULL,
    unfinished BIGINT NOT NULL,
    delay_us BIGINT,
    timer_id CHAR(32),
    kind TEXT NOT NULL,
    name TEXT NOT NULL,
    state TEXT NOT NULL,
    added TEXT,
    arguments_digest BLOB,
    outcome BLOB,
    PRIMARY KEY (flow_id, position)
);
INSERT INTO "landed_flow_steps" VALUES('a1749107328d7511fb7158f9833e368c',0,1797509400000430,1797509400000430,1797509400000347,0,NULL,NULL,'run','plan','succeeded',NULL,X'30ADBC335B6122050B7627806D5D04C91978712430EFA18B622678E6384BCF17',X'5B7B2276616C7565223A22323032372D30332D32375431323A30303A30302B30313A3030222C227A6F6E6573223A7B223020323032372D30332D32375431323A30303A30302B30313A3030223A224575726F70652F4265726C696E227D7D5D');
INSERT INTO "landed_flow_steps" VALUES('a1749107328d7511fb7158f9833e368c',1,1797509400000430,1797509400000787,1797509400000497,0,NULL,NULL,'call','ship','succeeded',NULL,X'29BA338E679878C4EE676F1304A3FE5C5C291C1D76C267B8BE9DE4C20DAF65DA',X'5B7B226B6579223A2231222C2276616C7565223A226C6162656C2031222C227374617475735F636F6465223A3230307D2C7B226B6579223A2232222C2276616C7565223A226C6162656C2032222C227374617475735F636F6465223A3230307D5D');
INSERT INTO "landed_flow_steps" VALUES('2ef0f776e915cd467cade28f79c4f344',0,1797509400000465,1797509400000465,1797509400000354,0,NULL,NULL,'run','plan','succeeded',NULL,X'7875C3C129B633CB9BA62168B0A2CC1B1C22072D0C44D5CC2EEA196B133F3D8A',X'5B7B2276616C7565223A22323032372D30332D32375431323A30303A30302B30313A3030222C227A6F6E6573223A7B223020323032372D30332D32375431323A30303A30302B30313A3030223A224575726F70652F4265726C696E227D7D5D');
INSERT INTO "landed_flow_steps" VALUES('2ef0f776e915cd467cade28f79c4f344',1,1797509400000465,1797509400000813,1797509400000497,0,NULL,NULL,'call','ship','succeeded',NULL,X'29BA338E679878C4EE676F1304A3FE5C5C291C1D76C267B8BE9DE4C20DAF65DA',X'5B7B226B6579223A2231222C2276616C7565223A226C6162656C2031222C227374617475735F636F6465223A3230307D2C7B226B6579223A2232222C2276616C7565223A226C6162656C2032222C227374617475735F636F6465223A3230307D5D');
INSERT INTO "landed_flow_steps" VALUES('48c456cee9ed34e5e929e4d323ecb0b7',0,1797509400000622,1797509400000622,1797509400000361,0,NULL,NULL,'run','plan','succeeded',NULL,X'97031F6EFBFE33CB511C5078FF09D2872288E654C290FC032F47B91F002080D5',X'5B7B2276616C7565223A22323032372D30332D32375431323A30303A30302B30313A3030222C227A6F6E6573223A7B223020323032372D30332D32375431323A30303A30302B30313A3030223A224575726F70652F4265726C696E227D7D5D');
INSERT INTO "landed_flow_steps" VALUES('48c456cee9ed34e5e929e4d323ecb0b7',1,1797509400000622,1797509400001064,1797509400000497,0,NULL,NULL,'call','ship','succeeded',NULL,X'29BA338E679878C4EE676F1304A3FE5C5C291C1D76C267B8BE9DE4C20DAF65DA',X'5B7B226B6579223A2231222C2276616C7565223A226C6162656C2031222C227374617475735F636F6465223A3230307D2C7B226B6579223A2232222C2276616C7565223A226C6162656C2032222C227374617475735F636F6465223A3230307D5D');
INSERT INTO "landed_flow_steps" VALUES('60475afc62f542148e53576a4153bdfa',0,1797509400000656,1797509400000656,1797509400000368,0,NULL,NULL,'run','plan','succeeded',NULL,X'95018FA0B8D5B54A483EDD49BC78B77868F3457659C6ACCF02C94F4AED9E213D',X'5B7B2276616C7565223A22323032372D30332D32375431323A30303A30302B30313A3030222C227A6F6E6573223A7B223020323032372D30332D32375431323A30303A30302B30313A3030223A224575726F70652F4265726C696E227D7D5D');
INSERT INTO "landed_flow_steps" VALUES('60475afc62f542148e53576a4153bdfa',1,1797509400000656,1797509400000947,1797509400000497,0,NULL,NULL,'call','ship','succeeded',NULL,X'29BA338E679878C4EE676F1304A3FE5C5C291C1D76C267B8BE9DE4C20DAF65DA',X'5B7B226B6579223A2231222C2276616C7565223A226C6162656C2031222C227374617475735F636F6465223A3230307D2C7B226B6579223A2232222C2276616C7565223A226C6162656C2032222C227374617475735F636F6465223A3230307D5D');
INSERT INTO "landed_flow_steps" VALUES('a1749107328d7511fb7158f9833e368c',2,1797509400000787,1797509400001173,1797509400000845,0,NULL,NULL,'call','ship','rejected','["ship"]',X'50E4A6F7CECFE6DB315701E9B2AE77F39F109987119672742DFBFCE3F12D3A29',X'5B7B227374617465223A2272656A6563746564222C226B6579223A2233222C2276616C7565223A7B2274797065223A2275726E3A6C616E6465643A70726F626C656D3A756E64656C6976657261626C65222C227469746C65223A22756E64656C6976657261626C65222C22737461747573223A3430392C2264657461696C223A22222C22636F6465223A22756E64656C6976657261626C65227D2C227374617475735F636F6465223A3432322C2272656A656374696F6E223A7B22646F63756D656E74223A227B5C22747970655C223A5C2275726E3A6C616E6465643A70726F626C656D3A756E64656C6976657261626C655C222C5C227469746C655C223A5C22756E64656C6976657261626C655C222C5C227374617475735C223A3430392C5C2264657461696C5C223A5C225C222C5C22636F64655C223A5C22756E64656C6976657261626C655C227D222C22737562636C617373223A2274657374732E64622E72656C65617365732E76305F375F302E736974653A556E64656C6976657261626C654572726F72222C2261747472696275746573223A7B22636F756E747279223A224E4F227D7D7D5D');
INSERT INTO "landed_flow_steps" VALUES('2ef0f776e915cd467cade28f79c4f344',2,1797509400000813,1797509400000967,1797509400000845,0,NULL,NULL,'call','ship','rejected','["ship"]',X'50E4A6F7CECFE6DB315701E9B2AE77F39F109987119672742DFBFCE3F12D3A29',X'5B7B227374617465223A2272656A6563746564222C226B6579223A2233222C2276616C7565223A7B2274797065223A2275726E3A6C616E6465643A70726F626C656D3A756E64656C6976657261626C65222C227469746C65223A22756E64656C6976657261626C65222C22737461747573223A3430392C2264657461696C223A22222C22636F6465223A22756E64656C6976657261626C65227D2C227374617475735F636F6465223A3432322C2272656A656374696F6E223A7B22646F63756D656E74223A227B5C22747970655C223A5C2275726E3A6C616E6465643A70726F626C656D3A756E64656C6976657261626C655C222C5C227469746C655C223A5C22756E64656C6976657261626C655C222C5C227374617475735C223A3430392C5C2264657461696C5C223A5C225C222C5C22636F64655C223A5C22756E64656C6976657261626C655C227D222C22737562636C617373223A2274657374732E64622E72656C65617365732E76305F375F302E736974653A556E64656C6976657261626C654572726F72222C2261747472696275746573223A7B22636F756E747279223A224E4F227D7D7D5D');
INSERT INTO "landed_flow_steps" VALUES('60475afc62f542148e53576a4153bdfa',2,1797509400000947,1797509400001083,1797509400000845,0,NULL,NULL,'call','ship','rejected','["ship"]',X'50E4A6F7CECFE6DB315701E9B2AE77F39F109987119672742DFBFCE3F12D3A29',X'5B7B227374617465223A2272656A6563746564222C226B6579223A2233222C2276616C7565223A7B2274797065223A2275726E3A6C616E6465643A70726F626C656D3A756E64656C6976657261626C65222C227469746C65223A22756E64656C6976657261626C65222C22737461747573223A3430392C2264657461696C223A22222C22636F6465223A22756E64656C6976657261626C65227D2C227374617475735F636F6465223A3432322C2272656A656374696F6E223A7B22646F63756D656E74223A227B5C22747970655C223A5C2275726E3A6C616E6465643A70726F626C656D3A756E64656C6976657261626C655C222C5C227469746C655C223A5C22756E64656C6976657261626C655C222C5C227374617475735C223A3430392C5C2264657461696C5C223A5C225C222C5C22636F64655C223A5C22756E64656C6976657261626C655C227D222C22737562636C617373223A2274657374732E64622E72656C65617365732E76305F375F302E736974653A556E64656C6976657261626C654572726F72222C2261747472696275746573223A7B22636F756E747279223A224E4F227D7D7D5D');
INSERT INTO "landed_flow_steps" VALUES('2ef0f776e915cd467cade28f79c4f344',3,1797509400000967,NULL,1797509400000845,0,3600000000,'01a283e8c5c076349e7b7cb026aa4e55','sleep','sleep','waiting',NULL,NULL,NULL);
INSERT INTO "landed_flow_steps" VALUES('48c456cee9ed34e5e929e4d323ecb0b7',2,1797509400001064,1797509400001406,1797509400000845,0,NULL,NULL,'call','ship','rejected','["ship"]',X'50E4A6F7CECFE6DB315701E9B2AE77F39F109987119672742DFBFCE3F12D3A29',X'5B7B227374617465223A2272656A6563746564222C226B6579223A2233222C2276616C7565223A7B2274797065223A2275726E3A6C616E6465643A70726F626C656D3A756E64656C6976657261626C65222C227469746C65223A22756E64656C6976657261626C65222C22737461747573223A3430392C2264657461696C223A22222C22636F6465223A22756E64656C6976657261626C65227D2C227374617475735F636F6465223A3432322C2272656A656374696F6E223A7B22646F63756D656E74223A227B5C22747970655C223A5C2275726E3A6C616E6465643A70726F626C656D3A756E64656C6976657261626C655C222C5C227469746C655C223A5C22756E64656C6976657261626C655C222C5C227374617475735C223A3430392C5C2264657461696C5C223A5C225C222C5C22636F64655C223A5C22756E64656C6976657261626C655C227D222C22737562636C617373223A2274657374732E64622E72656C65617365732E76305F375F302E736974653A556E64656C6976657261626C654572726F72222C2261747472696275746573223A7B22636F756E747279223A224E4F227D7D7D5D');
INSERT INTO "landed_flow_steps" VALUES('60475afc62f542148e53576a4153bdfa',3,1797509400001083,1797509400001083,1797509400000845,0,2592000000000,NULL,'wait_for','paid','succeeded',NULL,NULL,X'5B7B2276616C7565223A227061796D656E742035227D5D');
INSERT INTO "landed_flow_steps" VALUES('a1749107328d7511fb7158f9833e368c',3,1797509400001173,NULL,1797509400000845,1,NULL,NULL,'call','pickup','waiting',NULL,X'F38261910694D2F92E9D969DE003205326D553D177F0EC7A79CE1BC531E9897E',NULL);
INSERT INTO "landed_flow_steps" VALUES('29167279879ff4fb12d37ab515f383b0',0,1797509400001293,NULL,1797509400000845,1,NULL,NULL,'call','collect','waiting',NULL,X'F38261910694D2F92E9D969DE003205326D553D177F0EC7A79CE1BC531E9897E',NULL);
INSERT INTO "landed_flow_steps" VALUES('48c456cee9ed34e5e929e4d323ecb0b7',3,1797509400001406,NULL,1797509400000845,0,2592000000000,'01a283e8c5c1704fb2cc82fbde4b6463','wait_for','paid','waiting',NULL,NULL,NULL);
INSERT INTO "landed_flow_steps" VALUES('f26db89c2f1de3c69d2b66c5196bd72d',0,1797509400001573,1797509400001573,1797509400001524,0,NULL,NULL,'run','plan','succeeded',NULL,X'B746140569C2E1ED98078AFE456722E0A944906D786A2D5B82C4DE8DA3000894',X'5B7B2276616C7565223A22323032372D30332D32375431323A30303A30302B30313A3030222C227A6F6E6573223A7B223020323032372D30332D32375431323A30303A30302B30313A3030223A224575726F70652F4265726C696E227D7D5D');
INSERT INTO "landed_flow_steps" VALUES('f26db89c2f1de3c69d2b66c5196bd72d',1,1797509400001573,1797509400001672,1797509400001524,0,NULL,NULL,'call','ship','succeeded',NULL,X'29BA338E679878C4EE676F1304A3FE5C5C291C1D76C267B8BE9DE4C20DAF65DA',X'5B7B226B6579223A2231222C2276616C7565223A226C6162656C2031222C227374617475735F636F6465223A3230307D2C7B226B6579223A2232222C2276616C7565223A226C6162656C2032222C227374617475735F636F6465223A3230307D5D');
INSERT INTO "landed_flow_steps" VALUES('f26db89c2f1de3c69d2b66c5196bd72d',2,1797509400001672,NULL,1797509400001524,0,NULL,NULL,'call','ship','waiting','["ship"]',X'50E4A6F7CECFE6DB315701E9B2AE77F39F109987119672742DFBFCE3F12D3A29',NULL);
CREATE TABLE landed_flows (
    flow_id CHAR(32) NOT NULL,
    created_at BIGINT NOT NULL,
    finished_at BIGINT,
    triggered_at BIGINT NOT NULL,
    turns BIGINT DEFAULT 0 NOT NULL,
    erased_level BIGINT DEFAULT 0 NOT NULL,
    is_awaited BOOLEAN NOT NULL,
    function TEXT NOT NULL,
    "key" TEXT,
    tenant TEXT,
    state TEXT NOT NULL,
    cause_digest TEXT,
    enqueued_by CHAR(32),
    arguments_digest BLOB NOT NULL,
    arguments BLOB,
    outcome BLOB,
    PRIMARY KEY (flow_id),
    CONSTRAINT landed_flows_state CHECK (state IN ('running','succeeded','rejected','cancelled','abandoned'))
);
INSERT INTO "landed_flows" VALUES('a1749107328d7511fb7158f9833e368c',1797509400000347,NULL,1797509400000347,4,0,0,'checkout','1',NULL,'running',NULL,NULL,X'30ADBC335B6122050B7627806D5D04C91978712430EFA18B622678E6384BCF17',X'7B226F72646572223A317D',NULL);
INSERT INTO "landed_flows" VALUES('2ef0f776e915cd467cade28f79c4f344',1797509400000354,NULL,1797509400000354,4,0,0,'checkout','2',NULL,'running',NULL,NULL,X'7875C3C129B633CB9BA62168B0A2CC1B1C22072D0C44D5CC2EEA196B133F3D8A',X'7B226F72646572223A327D',NULL);
INSERT INTO "landed_flows" VALUES('48c456cee9ed34e5e929e4d323ecb0b7',1797509400000361,NULL,1797509400000361,3,0,0,'checkout','4',NULL,'running',NULL,NULL,X'97031F6EFBFE33CB511C5078FF09D2872288E654C290FC032F47B91F002080D5',X'7B226F72646572223A347D',NULL);
INSERT INTO "landed_flows" VALUES('60475afc62f542148e53576a4153bdfa',1797509400000368,1797509400001085,1797509400000845,4,0,0,'checkout','5',NULL,'succeeded',NULL,NULL,X'95018FA0B8D5B54A483EDD49BC78B77868F3457659C6ACCF02C94F4AED9E213D',X'7B226F72646572223A357D',X'5B7B2276616C7565223A5B22323032372D30332D32385431323A30303A30302B30323A3030222C226C6162656C2031222C226C6162656C2032222C224E4F222C227061796D656E742035225D7D5D');
INSERT INTO "landed_flows" VALUES('29167279879ff4fb12d37ab515f383b0',1797509400001169,NULL,1797509400000845,1,0,1,'pickup','1',NULL,'running','d188349dc642ca204508f6ef38f42956','a1749107328d7511fb7158f9833e368c',X'F38261910694D2F92E9D969DE003205326D553D177F0EC7A79CE1BC531E9897E',X'7B2270617263656C223A317D',NULL);
INSERT INTO "landed_flows" VALUES('f26db89c2f1de3c69d2b66c5196bd72d',1797509400001524,NULL,1797509400001524,2,0,0,'checkout','3',NULL,'running',NULL,NULL,X'B746140569C2E1ED98078AFE456722E0A944906D786A2D5B82C4DE8DA3000894',X'7B226F72646572223A337D',NULL);
INSERT INTO "landed_flows" VALUES('6623931d1609961f313e6319854c4b71',1797509400001772,NULL,1797509400001772,0,0,0,'checkout','6',NULL,'running',NULL,NULL,X'8AB957C96E5AEF67EF7CDBA28C87FA63E8699527A613BDBBBF43F15CE875351F',X'7B226F72646572223A367D',NULL);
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
INSERT INTO "landed_idempotency_keys" VALUES(X'F0FD6C5AD15265A9B686B6E651DE123F2C9364312C4C715340F1FEFE6847635E',X'DD8016888539723780C96E19BFAD7F0DC1E706EB1C756B7EE19176EE67C7D9D2','response',X'8ECF5663096C615E8020E4622C2537C5AC5AFDD83838AB4ABC6085D96B031622',200,X'8111D22F401EBC8A6CEFD1FFB20B9C6970D28F4401B48A07CE626DAE373CBCFCC35A1FA5DB5691BEA7262D52C5C9E4C32DA9812536B95A00B54D5FCC146687034A106C9A59867757CD129AA5178FE4B40D17874BEA9E90ED9971DBAB1D615F4C4836B5CC64D2699627EFE0088B4A370E199FA640DB4D2D802773DDAA335C6E906DA123FB7D942ED12ED253643F524C74F304178AA7B37883F157D060C4E1E9820DC5C682BB7EE116197E1D3804CDD4D12A009959B7D3',1799523724234639,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL,NULL);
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
INSERT INTO "landed_incidents" VALUES('01a283e3e726748d947edac910ca3aec','outage','effect','01a283df-9e00-74ed-bd5d-3e69317d37f6','60bccf2d7cea','warning','installation','no call of charge is succeeding',1797509080870660,'open',NULL,NULL,NULL,NULL);
INSERT INTO "landed_incidents" VALUES('01a283e8c5c076349e5dfa4e72468839','handler_poison','task','01a283e8-c5c0-7634-9e5c-f1c648c36ac9','fa7132c9b977','warning','installation','handler fax: KeyError: 6',1797509400000265,'open',NULL,NULL,NULL,NULL);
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
INSERT INTO "landed_markers" VALUES(NULL,X'9AE46E988894861563EFD2C9F5A8BB63',X'','sibling',NULL);
CREATE TABLE landed_meta (
    name TEXT NOT NULL,
    value TEXT NOT NULL,
    PRIMARY KEY (name)
);
INSERT INTO "landed_meta" VALUES('installation','996779d9b4dd240ba77194df8601e55e8a6fa2f5e3c8ad0a232c8597d585cbf2');
INSERT INTO "landed_meta" VALUES('digest_key','935d5374e6774ab53817a34e4f4baf383c6f71cbe340f374cd014e2adf2ef2eb');
INSERT INTO "landed_meta" VALUES('retried by/95347c8f1d5c9b99bca8a3a391321155','ad1d38a5d007f2a9f53bb5bed3b38841 0');
INSERT INTO "landed_meta" VALUES('newest_us','1797509400000138');
CREATE TABLE landed_migrations (
	tables TEXT NOT NULL, 
	version INTEGER NOT NULL, 
	oldest_compatible INTEGER NOT NULL, 
	applied_at DATETIME DEFAULT CURRENT_TIMESTAMP, 
	PRIMARY KEY (tables, version)
);
INSERT INTO "landed_migrations" VALUES('core',1,1,'2027-01-09 19:42:03');
INSERT INTO "landed_migrations" VALUES('core',2,1,'2027-01-09 19:42:03');
INSERT INTO "landed_migrations" VALUES('core',3,3,'2027-01-09 19:42:03');
INSERT INTO "landed_migrations" VALUES('idempotency',1,1,'2027-01-09 19:42:03');
INSERT INTO "landed_migrations" VALUES('core',4,4,'2027-01-09 19:42:03');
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
INSERT INTO "landed_page_groups" VALUES('ef9a94e73c29d76',1797509080870662,0,0,0,'');
INSERT INTO "landed_page_groups" VALUES('487b75385293609',1797509400000267,0,0,0,'');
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
INSERT INTO "landed_receipts" VALUES('01a283e8c5c076349e5996ce0f5588c9','shopify',X'9C58DA0A8CD850CCE540DCA620A81DDB1638780108BA58A54848155D0A7036DE','shopify/inventory_levels/update','one action','field','inventory_levels/update',NULL,NULL,NULL,NULL,1797509400000194,'jcs-1',X'9B44BBCB21F798304C60C7333EC6A70780FEF6D2EE28F6B0907E7FF2E6DAA850',58,NULL,'hmac','shopify-1','verified','http',NULL,'accepted',NULL,'live',NULL,NULL,NULL,0,'{"x-shopify-event-id": "one action", "x-shopify-topic": "inventory_levels/update"}',X'7B22696E76656E746F72795F6974656D5F6964223A20312C20226C6F636174696F6E5F6964223A20392C2022617661696C61626C65223A20357D',0,NULL);
INSERT INTO "landed_receipts" VALUES('01a283e8c5c076349e5bd932f46dd49d','shopify',X'1320F8242B53200604B8D16B5EAC84452AC9E4756003843217384D5F5ABCA5C0','shopify/inventory_levels/update','one action~185b24d9b65771b0','field','inventory_levels/update',NULL,NULL,NULL,NULL,1797509400000209,'jcs-1',X'E3B151CCFA982115D0E243CD171F310549718FB1859D2C2EAE805509985B4FB2',58,NULL,'hmac','shopify-1','verified','http',NULL,'accepted',NULL,'live',NULL,NULL,NULL,0,'{"x-shopify-event-id": "one action", "x-shopify-topic": "inventory_levels/update"}',X'7B22696E76656E746F72795F6974656D5F6964223A20322C20226C6F636174696F6E5F6964223A20392C2022617661696C61626C65223A20357D',0,NULL);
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
    last_error TEXT,
    error_location TEXT,
    traceparent TEXT,
    is_blocked BOOLEAN DEFAULT 0 NOT NULL,
    lost_workers BIGINT DEFAULT 0 NOT NULL,
    interruptions BIGINT DEFAULT 0 NOT NULL,
    retry_after_until BIGINT,
    run_started_at BIGINT, enqueued_by CHAR(32), is_expiry_expected BOOLEAN DEFAULT 0 NOT NULL, is_started BOOLEAN DEFAULT 0 NOT NULL, ending TEXT,
    PRIMARY KEY (task_id),
    CONSTRAINT landed_tasks_kind CHECK (kind IN ('job','handler','done','message','alert','effect','placeholder')),
    CONSTRAINT landed_tasks_state CHECK (state IN ('queued','parked'))
);
INSERT INTO "landed_tasks" VALUES('01a283df9e0074edbd5c30c1bc741965',1797508800000035,NULL,NULL,0,NULL,NULL,'job','poll','1',NULL,X'7B22766964656F223A317D',X'33D5F139129E7B8DF9B70BDBDCC9A7A5AA1A731EBCAFE76DE82B01FFDC0EAF5E',NULL,NULL,'live',NULL,'queued','handle',NULL,1797512400000079,NULL,1,0,NULL,NULL,NULL,NULL,NULL,NULL,0,0,0,NULL,NULL,NULL,0,0,NULL);
INSERT INTO "landed_tasks" VALUES('01a283df9e0074edbd5d3e69317d37f6',1797508800000052,NULL,NULL,0,NULL,NULL,'effect','charge',NULL,NULL,NULL,NULL,NULL,NULL,'live',NULL,NULL,'effect:bank',NULL,1797509524587209,NULL,11,0,NULL,NULL,NULL,NULL,NULL,NULL,0,0,0,NULL,NULL,NULL,0,0,NULL);
INSERT INTO "landed_tasks" VALUES('01a283e3e726748d947f669ff19a1e50',1797509080870671,1797509140870662,NULL,0,NULL,NULL,'alert','alerts','60bccf2d7cea/01a283e3-e726-748d-947f-0e6e2ea5208e','outage',X'7B226B696E64223A226F7574616765222C227365766572697479223A227761726E696E67222C226F776E6572223A22696E7374616C6C6174696F6E222C227375626A656374223A226566666563742F30316132383364662D396530302D373465642D626435642D336536393331376433376636222C226361757365223A22363062636366326437636561222C2273636F7065223A2262616E6B222C2267726F75705F6B696E64223A22726574726965735F657868617573746564227D',NULL,'0ef7da595ccce72',NULL,'live',NULL,'queued','alert',NULL,1797509140870662,NULL,0,0,NULL,NULL,NULL,NULL,NULL,NULL,0,0,0,NULL,NULL,NULL,0,0,NULL);
INSERT INTO "landed_tasks" VALUES('01a283e8c5c076349e5890c7a40a6432',1797509400000158,NULL,NULL,1,NULL,NULL,'job','send','4',NULL,X'7B226D61696C223A347D',X'4BD74C3D27E7FED5A8A385B733A3E2BC4094255913E1E735EF8CB0F815F4B6FA',NULL,NULL,'live',NULL,'queued','handle',NULL,1797513000000188,NULL,1,0,NULL,NULL,NULL,'Retry: The function asked to run again with after=1:00:00.','send, in site.py line 69',NULL,0,0,0,NULL,NULL,NULL,0,0,'failed');
INSERT INTO "landed_tasks" VALUES('01a283e8c5c076349e5cf1c648c36ac9',1797509400000218,NULL,NULL,0,NULL,NULL,'job','fax','6',NULL,X'7B227265706F7274223A367D',X'686372B8F0C7E2CC2CD09DB57B2BE73B993254D9BED2EDD1666083AB1589EC51',NULL,NULL,'live',NULL,'parked','handle',NULL,NULL,NULL,1,0,NULL,NULL,NULL,'KeyError: 6','fax, in site.py line 86',NULL,0,0,0,NULL,NULL,NULL,0,0,'failed');
INSERT INTO "landed_tasks" VALUES('01a283e8c5c076349e5ed1f3fd4300d9',1797509400000276,1797509460000267,NULL,0,NULL,NULL,'alert','alerts','fa7132c9b977/01a283e8-c5c0-7634-9e5e-13252252e967','handler_poison',X'7B226B696E64223A2268616E646C65725F706F69736F6E222C227365766572697479223A227761726E696E67222C226F776E6572223A22696E7374616C6C6174696F6E222C227375626A656374223A227461736B2F30316132383365382D633563302D373633342D396535632D663163363438633336616339222C226361757365223A22666137313332633962393737222C2273636F7065223A22222C2267726F75705F6B696E64223A22227D',NULL,'e114ec039cebee0',NULL,'live',NULL,'queued','alert',NULL,1797509460000267,NULL,0,0,NULL,NULL,NULL,NULL,NULL,NULL,0,0,0,NULL,NULL,NULL,0,0,NULL);
INSERT INTO "landed_tasks" VALUES('01a283e8c5c076349e606284a878a387',1797509400000342,NULL,NULL,0,NULL,NULL,'effect','debit',NULL,NULL,NULL,NULL,NULL,NULL,'live',NULL,NULL,'reconcile:stripe',NULL,1797509400971808,NULL,1,0,NULL,NULL,NULL,NULL,NULL,NULL,0,0,0,NULL,NULL,NULL,0,0,NULL);
INSERT INTO "landed_tasks" VALUES('01a283e8c5c076349e7b7cb026aa4e55',1797509400000969,1797513000000969,3600000000,0,NULL,'2ef0f776e915cd467cade28f79c4f344','job','checkout','2/01a283e8c5c076349e7b2da3444d2c75',NULL,X'7B22666C6F77223A2232656630663737362D653931352D636434362D376361642D653238663739633466333434227D',NULL,NULL,NULL,'live',NULL,'queued','handle',NULL,1797513000000969,1797513000000845,0,0,NULL,NULL,NULL,NULL,NULL,NULL,0,0,0,NULL,NULL,NULL,0,0,NULL);
INSERT INTO "landed_tasks" VALUES('01a283e8c5c1704fb2cb470816e9e8d8',1797509400001291,NULL,NULL,0,NULL,NULL,'effect','collect',NULL,NULL,NULL,NULL,NULL,NULL,'live',NULL,NULL,'reconcile:carrier',NULL,1797509400554133,NULL,1,0,NULL,NULL,NULL,NULL,NULL,NULL,0,0,0,NULL,NULL,NULL,0,0,NULL);
INSERT INTO "landed_tasks" VALUES('01a283e8c5c1704fb2cc82fbde4b6463',1797509400001408,1800101400001408,2592000000000,0,NULL,'48c456cee9ed34e5e929e4d323ecb0b7','job','checkout','4/01a283e8c5c1704fb2cc0c83d13ade8a',NULL,X'7B22666C6F77223A2234386334353663652D653965642D333465352D653932392D653464333233656362306237227D',NULL,NULL,NULL,'live',NULL,'queued','handle',NULL,1800101400001408,1800101400000845,0,0,NULL,NULL,NULL,NULL,NULL,NULL,0,0,0,NULL,NULL,NULL,0,0,NULL);
INSERT INTO "landed_tasks" VALUES('01a283e8c5c1704fb2d397595201c636',1797509400001676,NULL,NULL,1,NULL,'f26db89c2f1de3c69d2b66c5196bd72d','job','checkout','3/01a283e8c5c1704fb2d3685409880d09',NULL,X'7B22666C6F77223A2266323664623839632D326631642D653363362D396432622D363663353139366264373264227D',NULL,NULL,NULL,'live',NULL,'queued','handle',NULL,1797509400372743,1797509400001524,1,0,NULL,NULL,NULL,'ZeroDivisionError: ','checkout, in site.py line 175',NULL,0,0,0,NULL,NULL,NULL,0,0,'failed');
INSERT INTO "landed_tasks" VALUES('01a283e8c5c1704fb2d6008c46168389',1797509400001774,NULL,NULL,0,NULL,'6623931d1609961f313e6319854c4b71','job','checkout','6/01a283e8c5c1704fb2d53182d53e0a09',NULL,X'7B22666C6F77223A2236363233393331642D313630392D393631662D333133652D363331393835346334623731227D',NULL,NULL,NULL,'live',NULL,'queued','handle',NULL,1797509400001774,NULL,0,0,NULL,NULL,NULL,NULL,NULL,NULL,0,0,0,NULL,NULL,NULL,0,0,NULL);
INSERT INTO "landed_tasks" VALUES('01a283e8c5c1704fb2d65d27101f56b3',1797509400001814,NULL,NULL,0,NULL,NULL,'job','export','5',NULL,X'7B227265706F7274223A352C22636F6C756D6E73223A7B22746F74616C223A342E302C226964223A317D7D',X'8F2CB46928E3B38C06A8BDDE9794616A56A10E8D86E653E42D11ABBA960F9DCA',NULL,NULL,'live',NULL,'queued','handle',NULL,1797509400001814,NULL,0,0,NULL,NULL,NULL,NULL,NULL,NULL,0,0,0,NULL,NULL,NULL,0,0,NULL);
INSERT INTO "landed_tasks" VALUES('01a283e8c5c1704fb2d892f76298184b',1797509400001819,NULL,NULL,0,NULL,NULL,'job','django.tasks.default.pdf.low','job_01a283e8c5c1704fb2d7d34525afd3c6','tests.db.releases.v0_7_0.site.render',X'7B227461736B223A2274657374732E64622E72656C65617365732E76305F375F302E736974652E72656E646572222C22617267756D656E7473223A225B5B7B5C22746F74616C5C223A20342E302C205C2269645C223A20317D5D2C207B7D5D222C227175657565223A22706466222C227072696F72697479223A2D31307D',NULL,NULL,NULL,'live',NULL,'queued','handle',NULL,1797509400001819,NULL,0,0,NULL,NULL,NULL,NULL,NULL,NULL,0,0,0,NULL,NULL,NULL,0,0,NULL);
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
CREATE INDEX landed_tasks_started ON landed_tasks (run_started_at) WHERE is_started;
CREATE INDEX landed_effects_in_order ON landed_effects (order_domain, order_key, version) WHERE state NOT IN ('confirmed','rejected','fenced','cancelled') OR reason = 'holds_order';
CREATE INDEX landed_flows_running ON landed_flows (function, created_at) WHERE state = 'running';
CREATE INDEX landed_flows_tenant_running ON landed_flows (tenant, function, created_at, flow_id) WHERE tenant IS NOT NULL AND state = 'running';
CREATE INDEX landed_flows_finished ON landed_flows (finished_at) WHERE finished_at IS NOT NULL;
CREATE INDEX landed_flows_key ON landed_flows ("key");
CREATE INDEX landed_flows_activity ON landed_flows (function, state, finished_at, flow_id);
CREATE INDEX landed_flows_tenant_activity ON landed_flows (tenant, function, state, finished_at, flow_id) WHERE tenant IS NOT NULL;
CREATE INDEX landed_flows_cause_digest ON landed_flows (cause_digest) WHERE cause_digest IS NOT NULL;
CREATE INDEX landed_flow_calls_target ON landed_flow_calls (target_id);
DELETE FROM "sqlite_sequence";
INSERT INTO "sqlite_sequence" VALUES('django_migrations',4);
COMMIT;
