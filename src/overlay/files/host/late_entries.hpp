// Saves the excluded entries that an application writes into a tree after it has been replaced.
//
// A program whose working directory is in that tree keeps writing there, and a system call that
// began before the swap can complete there at any later time. The tree therefore holds a record of
// what the swap has carried over, which survives a restart. Any other excluded entry is late.
#pragma once

#include "overlay/files/host/workspace.hpp"

namespace canopy::files {

void add_carried_entry(CarriedEntries& record, const std::string& path, ino_t inode);

// `tree` is a directory in Workspace::retired(). Returns the record's file, which is not synced.
OpenFile record_carried_entries(const OpenFile& tree, const CarriedEntries& record);

enum class AfterSaving : std::uint8_t { keep_tree, remove_tree };

// Links each late entry into the installed tree, or into an aside folder if that is impossible,
// and adds warnings about them. It never deletes or overwrites an installed entry, because the
// application may have used that since. Throws FileError if the tree still holds an only copy.
//
// `name` is the tree's name in Workspace::retired(). Entries that appear while it is being removed
// are saved too. What cannot be deleted stays for the next call.
void save_late_entries(Workspace& workspace, const std::string& name, AfterSaving then,
                       std::vector<std::string>& warnings);

}  // namespace canopy::files
