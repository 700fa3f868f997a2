GRANT SELECT, INSERT, UPDATE, DELETE ON landed.landed_page_groups TO :"role";
