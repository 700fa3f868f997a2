GRANT EXECUTE ON FUNCTION
    landed.landed_configure,
    landed.landed_start
TO :"role";
